export { type ChartData, lineChart, timeMarker, roundAxisMax } from './chart.ts';
export { CELL_HEIGHT, CELL_WIDTH, type EntryCell, entryCell, type EntryState } from './entry-cell.ts';
export { PLAYBACK_CYCLE_MS, playbackSpeed, statusAtPlayback } from './playback.ts';
export { fillBar, type LevelRow, levelRows, type TableBar } from './lsm-levels.ts';
export { sortByName, type LogRow, type LogTable, logTable } from './log-table.ts';
export { formatNumber, formatDuration, formatList, type Measure, formatBytes, measureText } from './format.ts';
export { paletteCss } from './palette.ts';
export {
  conditionOf,
  type LogRecording,
  type RecordingFrame,
  type MemberStatus,
  type LeaderChange,
  type Account,
  type StatusHistory,
  type ClusterStatus,
  roleOf,
  type Sample,
  type StatusEvent,
  type WriteResponse,
} from './cluster-status.ts';
export { type LeaderlessPeriod, type LeaderTerm, leaderHistory } from './leader-history.ts';
export { type LogPosition, ribbon, ribbonRuler, type RibbonScale, stateOf } from './log-ribbon.ts';
export {
  describeBrokenLink,
  describeProblem,
  indispensableVoters,
  type Problem,
  type ProblemKind,
  PROBLEM_TABLE,
  problemOf,
} from './problems.ts';
export { type Role, roleMark } from './roles.ts';
export { escapeXml, picture, type PictureOptions, type Shape, shape, shapeToString } from './shape.ts';
export { type LogTail, tail, type TailScale, tailWidth } from './log-tail.ts';
export {
  type Bar,
  type Barrier,
  type StateInterval,
  type Stroke,
  strokeAt,
  strokeSample,
  type StrokeKind,
  type Timeline,
  timeline,
  timelineRowY,
} from './timeline.ts';
export { type StorageTable, type StorageReport, summarizeStorage } from './storage.ts';
export { type UsageBar, usageBar, usageFills } from './usage-bar.ts';
export type { BytesPreview, WatchersReport } from './watchers.ts';
export { type WriteTiming, waterfallAxis, waterfallRow, writeTimingOf } from './waterfall.ts';
export {
  type ClusterCondition,
  quorumSize,
  type MemberCondition,
  plainText,
  type Span,
  type HealthSummary,
  summarizeCluster,
} from './health-summary.ts';
