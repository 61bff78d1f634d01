// Generated from proto/peer.proto by generator/main.mjs. Do not edit; run `npm run generate`.
// Decoding merges fields into `before`. Encoding runs back to front; see writer.ts.
import { EMPTY, unreachable } from '@distrokv/base';
import { noItems } from '../codec.ts';
import { append, type Reader } from '../reader.ts';
import type { Writer } from '../writer.ts';
import type {
  Activity,
  AppendEntries,
  AppendEntriesResponse,
  CompareRequest,
  CompareResponse,
  Entry,
  EraseRequest,
  EraseResponse,
  Fitness,
  FitnessSurvey,
  Follower,
  Heartbeat,
  HeartbeatResponse,
  JoinRequest,
  JoinResponse,
  ListedMember,
  LogMoment,
  MeetRequest,
  MeetResponse,
  MemberHealth,
  MemberProblem,
  MemberReport,
  ObserveRequest,
  ObserveResponse,
  PeerBatch,
  PeerHello,
  PeerMessage,
  PingRequest,
  PingResponse,
  PreVote,
  PreVoteResponse,
  PromoteRequest,
  PromoteResponse,
  Proof,
  Propose,
  ProposeConfiguration,
  ReadIndex,
  ReadIndexResponse,
  RenewRequest,
  RenewResponse,
  RequestVote,
  RequestVoteResponse,
  SnapshotFile,
  SnapshotFrame,
  SnapshotOffer,
  SnapshotRequest,
  SurveyRequest,
  SurveyResponse,
  TimeoutNow,
  UnfitMember,
  Vitals,
} from './peer.ts';

export function createProof(fields: Partial<Proof>): Proof {
  return { nonce: fields.nonce ?? EMPTY, mac: fields.mac ?? EMPTY, memberId: fields.memberId ?? 0n, peerUrls: fields.peerUrls ?? noItems };
}

export function readProof(r: Reader, end: number, before: Proof): Proof {
  let { nonce, mac, memberId, peerUrls } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        nonce = r.bytes();
        break;
      case 18:
        mac = r.bytes();
        break;
      case 24:
        memberId = r.uint64();
        break;
      case 34:
        peerUrls = append(peerUrls, r.string());
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { nonce, mac, memberId, peerUrls };
}

export function writeProof(w: Writer, m: Proof): void {
  for (let i = m.peerUrls.length - 1; i >= 0; i--) {
    w.string(34, m.peerUrls[i] as string);
  }
  if (m.memberId !== 0n) w.int64(24, m.memberId);
  if (m.mac.length > 0) w.bytes(18, m.mac);
  if (m.nonce.length > 0) w.bytes(10, m.nonce);
}

export function createSurveyRequest(fields: Partial<SurveyRequest>): SurveyRequest {
  return { report: fields.report ?? EMPTY, proof: fields.proof ?? EMPTY, nonce: fields.nonce ?? EMPTY };
}

export function readSurveyRequest(r: Reader, end: number, before: SurveyRequest): SurveyRequest {
  let { report, proof, nonce } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        report = r.bytes();
        break;
      case 18:
        proof = r.bytes();
        break;
      case 26:
        nonce = r.bytes();
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { report, proof, nonce };
}

export function writeSurveyRequest(w: Writer, m: SurveyRequest): void {
  if (m.nonce.length > 0) w.bytes(26, m.nonce);
  if (m.proof.length > 0) w.bytes(18, m.proof);
  if (m.report.length > 0) w.bytes(10, m.report);
}

export function createSurveyResponse(fields: Partial<SurveyResponse>): SurveyResponse {
  return { report: fields.report ?? EMPTY, proof: fields.proof ?? EMPTY };
}

export function readSurveyResponse(r: Reader, end: number, before: SurveyResponse): SurveyResponse {
  let { report, proof } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        report = r.bytes();
        break;
      case 18:
        proof = r.bytes();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { report, proof };
}

export function writeSurveyResponse(w: Writer, m: SurveyResponse): void {
  if (m.proof.length > 0) w.bytes(18, m.proof);
  if (m.report.length > 0) w.bytes(10, m.report);
}

export function createMemberReport(fields: Partial<MemberReport>): MemberReport {
  return {
    name: fields.name ?? '',
    peerUrls: fields.peerUrls ?? noItems,
    desired: fields.desired ?? noItems,
    memberId: fields.memberId ?? 0n,
    clusterId: fields.clusterId ?? 0n,
    clusterUuid: fields.clusterUuid ?? EMPTY,
    hasData: fields.hasData ?? false,
    isCallerAdded: fields.isCallerAdded ?? false,
    isLeader: fields.isLeader ?? false,
    lastIndex: fields.lastIndex ?? 0,
    lastTerm: fields.lastTerm ?? 0,
    isStopping: fields.isStopping ?? false,
    hasLostQuorum: fields.hasLostQuorum ?? false,
    waitingFor: fields.waitingFor ?? '',
    isCallerRemoved: fields.isCallerRemoved ?? false,
  };
}

export function readMemberReport(r: Reader, end: number, before: MemberReport): MemberReport {
  let {
    name,
    peerUrls,
    desired,
    memberId,
    clusterId,
    clusterUuid,
    hasData,
    isCallerAdded,
    isLeader,
    lastIndex,
    lastTerm,
    isStopping,
    hasLostQuorum,
    waitingFor,
    isCallerRemoved,
  } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        name = r.string();
        break;
      case 18:
        peerUrls = append(peerUrls, r.string());
        break;
      case 26:
        desired = append(desired, readListedMember(r, r.enter(), emptyListedMember));
        break;
      case 32:
        memberId = r.uint64();
        break;
      case 40:
        clusterId = r.uint64();
        break;
      case 50:
        clusterUuid = r.bytes();
        break;
      case 56:
        hasData = r.bool();
        break;
      case 64:
        isCallerAdded = r.bool();
        break;
      case 72:
        isLeader = r.bool();
        break;
      case 80:
        lastIndex = r.uint64Number();
        break;
      case 88:
        lastTerm = r.uint64Number();
        break;
      case 96:
        isStopping = r.bool();
        break;
      case 104:
        hasLostQuorum = r.bool();
        break;
      case 114:
        waitingFor = r.string();
        break;
      case 120:
        isCallerRemoved = r.bool();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15]);
    }
  }
  r.leave(end);
  return {
    name,
    peerUrls,
    desired,
    memberId,
    clusterId,
    clusterUuid,
    hasData,
    isCallerAdded,
    isLeader,
    lastIndex,
    lastTerm,
    isStopping,
    hasLostQuorum,
    waitingFor,
    isCallerRemoved,
  };
}

export function writeMemberReport(w: Writer, m: MemberReport): void {
  if (m.isCallerRemoved) w.bool(120, m.isCallerRemoved);
  if (m.waitingFor !== '') w.string(114, m.waitingFor);
  if (m.hasLostQuorum) w.bool(104, m.hasLostQuorum);
  if (m.isStopping) w.bool(96, m.isStopping);
  if (m.lastTerm !== 0) w.int64Number(88, m.lastTerm);
  if (m.lastIndex !== 0) w.int64Number(80, m.lastIndex);
  if (m.isLeader) w.bool(72, m.isLeader);
  if (m.isCallerAdded) w.bool(64, m.isCallerAdded);
  if (m.hasData) w.bool(56, m.hasData);
  if (m.clusterUuid.length > 0) w.bytes(50, m.clusterUuid);
  if (m.clusterId !== 0n) w.int64(40, m.clusterId);
  if (m.memberId !== 0n) w.int64(32, m.memberId);
  for (let i = m.desired.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeListedMember(w, m.desired[i] as ListedMember);
    w.close(26, end);
  }
  for (let i = m.peerUrls.length - 1; i >= 0; i--) {
    w.string(18, m.peerUrls[i] as string);
  }
  if (m.name !== '') w.string(10, m.name);
}

export function createListedMember(fields: Partial<ListedMember>): ListedMember {
  return { name: fields.name ?? '', peerUrls: fields.peerUrls ?? noItems };
}

export const emptyListedMember: ListedMember = createListedMember({});

export function readListedMember(r: Reader, end: number, before: ListedMember): ListedMember {
  let { name, peerUrls } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        name = r.string();
        break;
      case 18:
        peerUrls = append(peerUrls, r.string());
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { name, peerUrls };
}

export function writeListedMember(w: Writer, m: ListedMember): void {
  for (let i = m.peerUrls.length - 1; i >= 0; i--) {
    w.string(18, m.peerUrls[i] as string);
  }
  if (m.name !== '') w.string(10, m.name);
}

export function createObserveRequest(fields: Partial<ObserveRequest>): ObserveRequest {
  return { withAllActivity: fields.withAllActivity ?? false, traffic: fields.traffic ?? EMPTY };
}

export function readObserveRequest(r: Reader, end: number, before: ObserveRequest): ObserveRequest {
  let { withAllActivity, traffic } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        withAllActivity = r.bool();
        break;
      case 18:
        traffic = r.bytes();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { withAllActivity, traffic };
}

export function writeObserveRequest(w: Writer, m: ObserveRequest): void {
  if (m.traffic.length > 0) w.bytes(18, m.traffic);
  if (m.withAllActivity) w.bool(8, m.withAllActivity);
}

export function createObserveResponse(fields: Partial<ObserveResponse>): ObserveResponse {
  return {
    leader: fields.leader ?? 0n,
    term: fields.term ?? 0,
    isCandidate: fields.isCandidate ?? false,
    lastIndex: fields.lastIndex ?? 0,
    durableIndex: fields.durableIndex ?? 0,
    commit: fields.commit ?? 0,
    applied: fields.applied ?? 0,
    syncMicros: fields.syncMicros ?? 0,
    followers: fields.followers ?? noItems,
    recording: fields.recording ?? noItems,
    activity: fields.activity ?? noItems,
    traffic: fields.traffic ?? EMPTY,
    health: fields.health,
  };
}

export function readObserveResponse(r: Reader, end: number, before: ObserveResponse): ObserveResponse {
  let { leader, term, isCandidate, lastIndex, durableIndex, commit, applied, syncMicros, followers, recording, activity, traffic, health } =
    before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        leader = r.uint64();
        break;
      case 16:
        term = r.uint64Number();
        break;
      case 24:
        isCandidate = r.bool();
        break;
      case 32:
        lastIndex = r.uint64Number();
        break;
      case 40:
        durableIndex = r.uint64Number();
        break;
      case 48:
        commit = r.uint64Number();
        break;
      case 56:
        applied = r.uint64Number();
        break;
      case 64:
        syncMicros = r.uint64Number();
        break;
      case 74:
        followers = append(followers, readFollower(r, r.enter(), emptyFollower));
        break;
      case 82:
        recording = append(recording, readLogMoment(r, r.enter(), emptyLogMoment));
        break;
      case 90:
        activity = append(activity, readActivity(r, r.enter(), emptyActivity));
        break;
      case 98:
        traffic = r.bytes();
        break;
      case 106:
        health = readMemberHealth(r, r.enter(), health ?? emptyMemberHealth);
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13]);
    }
  }
  r.leave(end);
  return {
    leader,
    term,
    isCandidate,
    lastIndex,
    durableIndex,
    commit,
    applied,
    syncMicros,
    followers,
    recording,
    activity,
    traffic,
    health,
  };
}

export function writeObserveResponse(w: Writer, m: ObserveResponse): void {
  if (m.health !== undefined) {
    const end = w.mark();
    writeMemberHealth(w, m.health);
    w.close(106, end);
  }
  if (m.traffic.length > 0) w.bytes(98, m.traffic);
  for (let i = m.activity.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeActivity(w, m.activity[i] as Activity);
    w.close(90, end);
  }
  for (let i = m.recording.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeLogMoment(w, m.recording[i] as LogMoment);
    w.close(82, end);
  }
  for (let i = m.followers.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeFollower(w, m.followers[i] as Follower);
    w.close(74, end);
  }
  if (m.syncMicros !== 0) w.int64Number(64, m.syncMicros);
  if (m.applied !== 0) w.int64Number(56, m.applied);
  if (m.commit !== 0) w.int64Number(48, m.commit);
  if (m.durableIndex !== 0) w.int64Number(40, m.durableIndex);
  if (m.lastIndex !== 0) w.int64Number(32, m.lastIndex);
  if (m.isCandidate) w.bool(24, m.isCandidate);
  if (m.term !== 0) w.int64Number(16, m.term);
  if (m.leader !== 0n) w.int64(8, m.leader);
}

export function createMemberHealth(fields: Partial<MemberHealth>): MemberHealth {
  return {
    problems: fields.problems ?? noItems,
    unreachablePeers: fields.unreachablePeers ?? noItems,
    hasSlowDisk: fields.hasSlowDisk ?? false,
  };
}

export const emptyMemberHealth: MemberHealth = createMemberHealth({});

export function readMemberHealth(r: Reader, end: number, before: MemberHealth): MemberHealth {
  let { problems, unreachablePeers, hasSlowDisk } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        problems = append(problems, readMemberProblem(r, r.enter(), emptyMemberProblem));
        break;
      case 18:
        unreachablePeers = append(unreachablePeers, r.string());
        break;
      case 24:
        hasSlowDisk = r.bool();
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { problems, unreachablePeers, hasSlowDisk };
}

export function writeMemberHealth(w: Writer, m: MemberHealth): void {
  if (m.hasSlowDisk) w.bool(24, m.hasSlowDisk);
  for (let i = m.unreachablePeers.length - 1; i >= 0; i--) {
    w.string(18, m.unreachablePeers[i] as string);
  }
  for (let i = m.problems.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeMemberProblem(w, m.problems[i] as MemberProblem);
    w.close(10, end);
  }
}

export function createMemberProblem(fields: Partial<MemberProblem>): MemberProblem {
  return { kind: fields.kind ?? '', member: fields.member ?? '', text: fields.text ?? '' };
}

export const emptyMemberProblem: MemberProblem = createMemberProblem({});

export function readMemberProblem(r: Reader, end: number, before: MemberProblem): MemberProblem {
  let { kind, member, text } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        kind = r.string();
        break;
      case 18:
        member = r.string();
        break;
      case 26:
        text = r.string();
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { kind, member, text };
}

export function writeMemberProblem(w: Writer, m: MemberProblem): void {
  if (m.text !== '') w.string(26, m.text);
  if (m.member !== '') w.string(18, m.member);
  if (m.kind !== '') w.string(10, m.kind);
}

export function createActivity(fields: Partial<Activity>): Activity {
  return {
    ageMs: fields.ageMs ?? 0,
    reads: fields.reads ?? 0,
    answered: fields.answered ?? 0,
    writeMicros: fields.writeMicros ?? 0,
    slowWriteMicros: fields.slowWriteMicros ?? 0,
  };
}

export const emptyActivity: Activity = createActivity({});

export function readActivity(r: Reader, end: number, before: Activity): Activity {
  let { ageMs, reads, answered, writeMicros, slowWriteMicros } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        ageMs = r.uint64Number();
        break;
      case 16:
        reads = r.uint64Number();
        break;
      case 24:
        answered = r.uint64Number();
        break;
      case 32:
        writeMicros = r.uint64Number();
        break;
      case 40:
        slowWriteMicros = r.uint64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5]);
    }
  }
  r.leave(end);
  return { ageMs, reads, answered, writeMicros, slowWriteMicros };
}

export function writeActivity(w: Writer, m: Activity): void {
  if (m.slowWriteMicros !== 0) w.int64Number(40, m.slowWriteMicros);
  if (m.writeMicros !== 0) w.int64Number(32, m.writeMicros);
  if (m.answered !== 0) w.int64Number(24, m.answered);
  if (m.reads !== 0) w.int64Number(16, m.reads);
  if (m.ageMs !== 0) w.int64Number(8, m.ageMs);
}

export function createLogMoment(fields: Partial<LogMoment>): LogMoment {
  return {
    micros: fields.micros ?? 0,
    lastIndex: fields.lastIndex ?? 0,
    durableIndex: fields.durableIndex ?? 0,
    commit: fields.commit ?? 0,
    applied: fields.applied ?? 0,
    followerLags: fields.followerLags ?? noItems,
  };
}

export const emptyLogMoment: LogMoment = createLogMoment({});

export function readLogMoment(r: Reader, end: number, before: LogMoment): LogMoment {
  let { micros, lastIndex, durableIndex, commit, applied, followerLags } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        micros = r.uint64Number();
        break;
      case 16:
        lastIndex = r.uint64Number();
        break;
      case 24:
        durableIndex = r.uint64Number();
        break;
      case 32:
        commit = r.uint64Number();
        break;
      case 40:
        applied = r.uint64Number();
        break;
      case 50:
        followerLags = r.packedInt32(followerLags);
        break;
      case 48:
        followerLags = append(followerLags, r.int32());
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5, 6]);
    }
  }
  r.leave(end);
  return { micros, lastIndex, durableIndex, commit, applied, followerLags };
}

export function writeLogMoment(w: Writer, m: LogMoment): void {
  if (m.followerLags.length > 0) w.packedInt32(50, m.followerLags);
  if (m.applied !== 0) w.int64Number(40, m.applied);
  if (m.commit !== 0) w.int64Number(32, m.commit);
  if (m.durableIndex !== 0) w.int64Number(24, m.durableIndex);
  if (m.lastIndex !== 0) w.int64Number(16, m.lastIndex);
  if (m.micros !== 0) w.int64Number(8, m.micros);
}

export function createFollower(fields: Partial<Follower>): Follower {
  return { memberId: fields.memberId ?? 0n, match: fields.match ?? 0, delayMicros: fields.delayMicros ?? 0 };
}

export const emptyFollower: Follower = createFollower({});

export function readFollower(r: Reader, end: number, before: Follower): Follower {
  let { memberId, match, delayMicros } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        memberId = r.uint64();
        break;
      case 16:
        match = r.uint64Number();
        break;
      case 24:
        delayMicros = r.uint64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { memberId, match, delayMicros };
}

export function writeFollower(w: Writer, m: Follower): void {
  if (m.delayMicros !== 0) w.int64Number(24, m.delayMicros);
  if (m.match !== 0) w.int64Number(16, m.match);
  if (m.memberId !== 0n) w.int64(8, m.memberId);
}

export function createPingRequest(_fields: Partial<PingRequest>): PingRequest {
  return {};
}

export function readPingRequest(r: Reader, end: number, _before: PingRequest): PingRequest {
  while (r.at < end) r.unknown(r.tag(), []);
  r.leave(end);
  return {};
}

export function writePingRequest(_w: Writer, _m: PingRequest): void {}

export function createPingResponse(fields: Partial<PingResponse>): PingResponse {
  return { wallMs: fields.wallMs ?? 0 };
}

export function readPingResponse(r: Reader, end: number, before: PingResponse): PingResponse {
  let { wallMs } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        wallMs = r.uint64Number();
        break;
      default:
        r.unknown(tag, [1]);
    }
  }
  r.leave(end);
  return { wallMs };
}

export function writePingResponse(w: Writer, m: PingResponse): void {
  if (m.wallMs !== 0) w.int64Number(8, m.wallMs);
}

export function createPeerBatch(fields: Partial<PeerBatch>): PeerBatch {
  return { messages: fields.messages ?? noItems, hello: fields.hello };
}

export function readPeerBatch(r: Reader, end: number, before: PeerBatch): PeerBatch {
  let { messages, hello } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        messages = append(messages, readPeerMessage(r, r.enter(), emptyPeerMessage));
        break;
      case 18:
        hello = readPeerHello(r, r.enter(), hello ?? emptyPeerHello);
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { messages, hello };
}

export function writePeerBatch(w: Writer, m: PeerBatch): void {
  if (m.hello !== undefined) {
    const end = w.mark();
    writePeerHello(w, m.hello);
    w.close(18, end);
  }
  for (let i = m.messages.length - 1; i >= 0; i--) {
    const end = w.mark();
    writePeerMessage(w, m.messages[i] as PeerMessage);
    w.close(10, end);
  }
}

export function createPeerHello(fields: Partial<PeerHello>): PeerHello {
  return {
    clusterId: fields.clusterId ?? 0n,
    memberId: fields.memberId ?? 0n,
    formatVersion: fields.formatVersion ?? 0,
    peerUrls: fields.peerUrls ?? noItems,
    level: fields.level ?? 0,
    startNumber: fields.startNumber ?? 0,
    run: fields.run ?? 0,
    clusterUuid: fields.clusterUuid ?? EMPTY,
    ackIntervalMs: fields.ackIntervalMs ?? 0,
    initialDigest: fields.initialDigest ?? 0,
    release: fields.release ?? '',
  };
}

export const emptyPeerHello: PeerHello = createPeerHello({});

export function readPeerHello(r: Reader, end: number, before: PeerHello): PeerHello {
  let { clusterId, memberId, formatVersion, peerUrls, level, startNumber, run, clusterUuid, ackIntervalMs, initialDigest, release } =
    before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        clusterId = r.uint64();
        break;
      case 16:
        memberId = r.uint64();
        break;
      case 24:
        formatVersion = r.uint32();
        break;
      case 34:
        peerUrls = append(peerUrls, r.string());
        break;
      case 40:
        level = r.uint32();
        break;
      case 48:
        startNumber = r.uint64Number();
        break;
      case 56:
        run = r.uint32();
        break;
      case 66:
        clusterUuid = r.bytes();
        break;
      case 72:
        ackIntervalMs = r.uint32();
        break;
      case 80:
        initialDigest = r.uint32();
        break;
      case 90:
        release = r.string();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11]);
    }
  }
  r.leave(end);
  return { clusterId, memberId, formatVersion, peerUrls, level, startNumber, run, clusterUuid, ackIntervalMs, initialDigest, release };
}

export function writePeerHello(w: Writer, m: PeerHello): void {
  if (m.release !== '') w.string(90, m.release);
  if (m.initialDigest !== 0) w.uint32(80, m.initialDigest);
  if (m.ackIntervalMs !== 0) w.uint32(72, m.ackIntervalMs);
  if (m.clusterUuid.length > 0) w.bytes(66, m.clusterUuid);
  if (m.run !== 0) w.uint32(56, m.run);
  if (m.startNumber !== 0) w.int64Number(48, m.startNumber);
  if (m.level !== 0) w.uint32(40, m.level);
  for (let i = m.peerUrls.length - 1; i >= 0; i--) {
    w.string(34, m.peerUrls[i] as string);
  }
  if (m.formatVersion !== 0) w.uint32(24, m.formatVersion);
  if (m.memberId !== 0n) w.int64(16, m.memberId);
  if (m.clusterId !== 0n) w.int64(8, m.clusterId);
}

export function createSnapshotFrame(fields: Partial<SnapshotFrame>): SnapshotFrame {
  return { offer: fields.offer, data: fields.data ?? EMPTY };
}

export function readSnapshotFrame(r: Reader, end: number, before: SnapshotFrame): SnapshotFrame {
  let { offer, data } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        offer = readSnapshotOffer(r, r.enter(), offer ?? emptySnapshotOffer);
        break;
      case 18:
        data = r.bytes();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { offer, data };
}

export function writeSnapshotFrame(w: Writer, m: SnapshotFrame): void {
  if (m.data.length > 0) w.bytes(18, m.data);
  if (m.offer !== undefined) {
    const end = w.mark();
    writeSnapshotOffer(w, m.offer);
    w.close(10, end);
  }
}

export function createSnapshotOffer(fields: Partial<SnapshotOffer>): SnapshotOffer {
  return { hello: fields.hello, id: fields.id ?? 0n, files: fields.files ?? noItems };
}

export const emptySnapshotOffer: SnapshotOffer = createSnapshotOffer({});

export function readSnapshotOffer(r: Reader, end: number, before: SnapshotOffer): SnapshotOffer {
  let { hello, id, files } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        hello = readPeerHello(r, r.enter(), hello ?? emptyPeerHello);
        break;
      case 16:
        id = r.uint64();
        break;
      case 26:
        files = append(files, readSnapshotFile(r, r.enter(), emptySnapshotFile));
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { hello, id, files };
}

export function writeSnapshotOffer(w: Writer, m: SnapshotOffer): void {
  for (let i = m.files.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeSnapshotFile(w, m.files[i] as SnapshotFile);
    w.close(26, end);
  }
  if (m.id !== 0n) w.int64(16, m.id);
  if (m.hello !== undefined) {
    const end = w.mark();
    writePeerHello(w, m.hello);
    w.close(10, end);
  }
}

export function createSnapshotFile(fields: Partial<SnapshotFile>): SnapshotFile {
  return { name: fields.name ?? '', bytes: fields.bytes ?? 0 };
}

export const emptySnapshotFile: SnapshotFile = createSnapshotFile({});

export function readSnapshotFile(r: Reader, end: number, before: SnapshotFile): SnapshotFile {
  let { name, bytes } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        name = r.string();
        break;
      case 16:
        bytes = r.uint64Number();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { name, bytes };
}

export function writeSnapshotFile(w: Writer, m: SnapshotFile): void {
  if (m.bytes !== 0) w.int64Number(16, m.bytes);
  if (m.name !== '') w.string(10, m.name);
}

export function createSnapshotRequest(fields: Partial<SnapshotRequest>): SnapshotRequest {
  return {
    file: fields.file ?? 0,
    offset: fields.offset ?? 0,
    length: fields.length ?? 0,
    done: fields.done ?? false,
    index: fields.index ?? 0,
    hello: fields.hello,
  };
}

export function readSnapshotRequest(r: Reader, end: number, before: SnapshotRequest): SnapshotRequest {
  let { file, offset, length, done, index, hello } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        file = r.uint32();
        break;
      case 16:
        offset = r.uint64Number();
        break;
      case 24:
        length = r.uint32();
        break;
      case 32:
        done = r.bool();
        break;
      case 40:
        index = r.uint64Number();
        break;
      case 50:
        hello = readPeerHello(r, r.enter(), hello ?? emptyPeerHello);
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5, 6]);
    }
  }
  r.leave(end);
  return { file, offset, length, done, index, hello };
}

export function writeSnapshotRequest(w: Writer, m: SnapshotRequest): void {
  if (m.hello !== undefined) {
    const end = w.mark();
    writePeerHello(w, m.hello);
    w.close(50, end);
  }
  if (m.index !== 0) w.int64Number(40, m.index);
  if (m.done) w.bool(32, m.done);
  if (m.length !== 0) w.uint32(24, m.length);
  if (m.offset !== 0) w.int64Number(16, m.offset);
  if (m.file !== 0) w.uint32(8, m.file);
}

export function createCompareRequest(fields: Partial<CompareRequest>): CompareRequest {
  return {
    revision: fields.revision ?? 0,
    level: fields.level ?? 0,
    majority: fields.majority,
    unversionedIndex: fields.unversionedIndex ?? 0,
  };
}

export function readCompareRequest(r: Reader, end: number, before: CompareRequest): CompareRequest {
  let { revision, level, majority, unversionedIndex } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        revision = r.uint64Number();
        break;
      case 16:
        level = r.uint32();
        break;
      case 26:
        majority = readCompareResponse(r, r.enter(), majority ?? emptyCompareResponse);
        break;
      case 32:
        unversionedIndex = r.uint64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { revision, level, majority, unversionedIndex };
}

export function writeCompareRequest(w: Writer, m: CompareRequest): void {
  if (m.unversionedIndex !== 0) w.int64Number(32, m.unversionedIndex);
  if (m.majority !== undefined) {
    const end = w.mark();
    writeCompareResponse(w, m.majority);
    w.close(26, end);
  }
  if (m.level !== 0) w.uint32(16, m.level);
  if (m.revision !== 0) w.int64Number(8, m.revision);
}

export function createCompareResponse(fields: Partial<CompareResponse>): CompareResponse {
  return { hash: fields.hash ?? 0, compactRevision: fields.compactRevision ?? 0, unversionedHash: fields.unversionedHash ?? 0 };
}

export const emptyCompareResponse: CompareResponse = createCompareResponse({});

export function readCompareResponse(r: Reader, end: number, before: CompareResponse): CompareResponse {
  let { hash, compactRevision, unversionedHash } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        hash = r.uint32();
        break;
      case 16:
        compactRevision = r.uint64Number();
        break;
      case 24:
        unversionedHash = r.uint32();
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { hash, compactRevision, unversionedHash };
}

export function writeCompareResponse(w: Writer, m: CompareResponse): void {
  if (m.unversionedHash !== 0) w.uint32(24, m.unversionedHash);
  if (m.compactRevision !== 0) w.int64Number(16, m.compactRevision);
  if (m.hash !== 0) w.uint32(8, m.hash);
}

export function createJoinRequest(fields: Partial<JoinRequest>): JoinRequest {
  return { peerUrls: fields.peerUrls ?? noItems, replace: fields.replace ?? false };
}

export function readJoinRequest(r: Reader, end: number, before: JoinRequest): JoinRequest {
  let { peerUrls, replace } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        peerUrls = append(peerUrls, r.string());
        break;
      case 16:
        replace = r.bool();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { peerUrls, replace };
}

export function writeJoinRequest(w: Writer, m: JoinRequest): void {
  if (m.replace) w.bool(16, m.replace);
  for (let i = m.peerUrls.length - 1; i >= 0; i--) {
    w.string(10, m.peerUrls[i] as string);
  }
}

export function createJoinResponse(fields: Partial<JoinResponse>): JoinResponse {
  return { clusterId: fields.clusterId ?? 0n, memberId: fields.memberId ?? 0n };
}

export function readJoinResponse(r: Reader, end: number, before: JoinResponse): JoinResponse {
  let { clusterId, memberId } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        clusterId = r.uint64();
        break;
      case 16:
        memberId = r.uint64();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { clusterId, memberId };
}

export function writeJoinResponse(w: Writer, m: JoinResponse): void {
  if (m.memberId !== 0n) w.int64(16, m.memberId);
  if (m.clusterId !== 0n) w.int64(8, m.clusterId);
}

export function createEraseRequest(fields: Partial<EraseRequest>): EraseRequest {
  return { revision: fields.revision ?? 0, backupIndex: fields.backupIndex ?? 0 };
}

export function readEraseRequest(r: Reader, end: number, before: EraseRequest): EraseRequest {
  let { revision, backupIndex } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        revision = r.int64Number();
        break;
      case 16:
        backupIndex = r.uint64Number();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { revision, backupIndex };
}

export function writeEraseRequest(w: Writer, m: EraseRequest): void {
  if (m.backupIndex !== 0) w.int64Number(16, m.backupIndex);
  if (m.revision !== 0) w.int64Number(8, m.revision);
}

export function createEraseResponse(fields: Partial<EraseResponse>): EraseResponse {
  return { done: fields.done ?? false, obstacle: fields.obstacle ?? '' };
}

export function readEraseResponse(r: Reader, end: number, before: EraseResponse): EraseResponse {
  let { done, obstacle } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        done = r.bool();
        break;
      case 18:
        obstacle = r.string();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { done, obstacle };
}

export function writeEraseResponse(w: Writer, m: EraseResponse): void {
  if (m.obstacle !== '') w.string(18, m.obstacle);
  if (m.done) w.bool(8, m.done);
}

export function createPromoteRequest(fields: Partial<PromoteRequest>): PromoteRequest {
  return { memberId: fields.memberId ?? 0n };
}

export function readPromoteRequest(r: Reader, end: number, before: PromoteRequest): PromoteRequest {
  let { memberId } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        memberId = r.uint64();
        break;
      default:
        r.unknown(tag, [1]);
    }
  }
  r.leave(end);
  return { memberId };
}

export function writePromoteRequest(w: Writer, m: PromoteRequest): void {
  if (m.memberId !== 0n) w.int64(8, m.memberId);
}

export function createPromoteResponse(_fields: Partial<PromoteResponse>): PromoteResponse {
  return {};
}

export function readPromoteResponse(r: Reader, end: number, _before: PromoteResponse): PromoteResponse {
  while (r.at < end) r.unknown(r.tag(), []);
  r.leave(end);
  return {};
}

export function writePromoteResponse(_w: Writer, _m: PromoteResponse): void {}

export function createRenewRequest(fields: Partial<RenewRequest>): RenewRequest {
  return {
    id: fields.id ?? 0n,
    isAuthenticated: fields.isAuthenticated ?? false,
    user: fields.user ?? '',
    authRevision: fields.authRevision ?? 0,
  };
}

export function readRenewRequest(r: Reader, end: number, before: RenewRequest): RenewRequest {
  let { id, isAuthenticated, user, authRevision } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        id = r.int64();
        break;
      case 16:
        isAuthenticated = r.bool();
        break;
      case 26:
        user = r.string();
        break;
      case 32:
        authRevision = r.uint64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { id, isAuthenticated, user, authRevision };
}

export function writeRenewRequest(w: Writer, m: RenewRequest): void {
  if (m.authRevision !== 0) w.int64Number(32, m.authRevision);
  if (m.user !== '') w.string(26, m.user);
  if (m.isAuthenticated) w.bool(16, m.isAuthenticated);
  if (m.id !== 0n) w.int64(8, m.id);
}

export function createRenewResponse(fields: Partial<RenewResponse>): RenewResponse {
  return { ttl: fields.ttl ?? 0, revision: fields.revision ?? 0 };
}

export function readRenewResponse(r: Reader, end: number, before: RenewResponse): RenewResponse {
  let { ttl, revision } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        ttl = r.int64Number();
        break;
      case 16:
        revision = r.int64Number();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { ttl, revision };
}

export function writeRenewResponse(w: Writer, m: RenewResponse): void {
  if (m.revision !== 0) w.int64Number(16, m.revision);
  if (m.ttl !== 0) w.int64Number(8, m.ttl);
}

export function createMeetRequest(fields: Partial<MeetRequest>): MeetRequest {
  return { clusterId: fields.clusterId ?? 0n, memberId: fields.memberId ?? 0n };
}

export function readMeetRequest(r: Reader, end: number, before: MeetRequest): MeetRequest {
  let { clusterId, memberId } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        clusterId = r.uint64();
        break;
      case 16:
        memberId = r.uint64();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { clusterId, memberId };
}

export function writeMeetRequest(w: Writer, m: MeetRequest): void {
  if (m.memberId !== 0n) w.int64(16, m.memberId);
  if (m.clusterId !== 0n) w.int64(8, m.clusterId);
}

export function createMeetResponse(fields: Partial<MeetResponse>): MeetResponse {
  return { standing: fields.standing ?? 0 };
}

export function readMeetResponse(r: Reader, end: number, before: MeetResponse): MeetResponse {
  let { standing } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        standing = r.int32();
        break;
      default:
        r.unknown(tag, [1]);
    }
  }
  r.leave(end);
  return { standing };
}

export function writeMeetResponse(w: Writer, m: MeetResponse): void {
  if (m.standing !== 0) w.int32(8, m.standing);
}

export function createPeerMessage(fields: Partial<PeerMessage>): PeerMessage {
  return { from: fields.from ?? 0n, to: fields.to ?? 0n, term: fields.term ?? 0, body: fields.body };
}

export const emptyPeerMessage: PeerMessage = createPeerMessage({});

export function readPeerMessage(r: Reader, end: number, before: PeerMessage): PeerMessage {
  let { from, to, term, body } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        from = r.uint64();
        break;
      case 16:
        to = r.uint64();
        break;
      case 24:
        term = r.uint64Number();
        break;
      case 34:
        body = { case: 'requestVote', value: readRequestVote(r, r.enter(), body?.case === 'requestVote' ? body.value : emptyRequestVote) };
        break;
      case 42:
        body = {
          case: 'requestVoteResponse',
          value: readRequestVoteResponse(r, r.enter(), body?.case === 'requestVoteResponse' ? body.value : emptyRequestVoteResponse),
        };
        break;
      case 50:
        body = {
          case: 'appendEntries',
          value: readAppendEntries(r, r.enter(), body?.case === 'appendEntries' ? body.value : emptyAppendEntries),
        };
        break;
      case 58:
        body = {
          case: 'appendEntriesResponse',
          value: readAppendEntriesResponse(r, r.enter(), body?.case === 'appendEntriesResponse' ? body.value : emptyAppendEntriesResponse),
        };
        break;
      case 66:
        body = { case: 'heartbeat', value: readHeartbeat(r, r.enter(), body?.case === 'heartbeat' ? body.value : emptyHeartbeat) };
        break;
      case 74:
        body = {
          case: 'heartbeatResponse',
          value: readHeartbeatResponse(r, r.enter(), body?.case === 'heartbeatResponse' ? body.value : emptyHeartbeatResponse),
        };
        break;
      case 82:
        body = { case: 'propose', value: readPropose(r, r.enter(), body?.case === 'propose' ? body.value : emptyPropose) };
        break;
      case 90:
        body = { case: 'readIndex', value: readReadIndex(r, r.enter(), body?.case === 'readIndex' ? body.value : emptyReadIndex) };
        break;
      case 98:
        body = {
          case: 'readIndexResponse',
          value: readReadIndexResponse(r, r.enter(), body?.case === 'readIndexResponse' ? body.value : emptyReadIndexResponse),
        };
        break;
      case 106:
        body = { case: 'preVote', value: readPreVote(r, r.enter(), body?.case === 'preVote' ? body.value : emptyPreVote) };
        break;
      case 114:
        body = {
          case: 'preVoteResponse',
          value: readPreVoteResponse(r, r.enter(), body?.case === 'preVoteResponse' ? body.value : emptyPreVoteResponse),
        };
        break;
      case 122:
        body = { case: 'timeoutNow', value: readTimeoutNow(r, r.enter(), body?.case === 'timeoutNow' ? body.value : emptyTimeoutNow) };
        break;
      case 130:
        body = {
          case: 'proposeConfiguration',
          value: readProposeConfiguration(r, r.enter(), body?.case === 'proposeConfiguration' ? body.value : emptyProposeConfiguration),
        };
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16]);
    }
  }
  r.leave(end);
  return { from, to, term, body };
}

export function writePeerMessage(w: Writer, m: PeerMessage): void {
  if (m.body !== undefined) {
    switch (m.body.case) {
      case 'requestVote': {
        const end = w.mark();
        writeRequestVote(w, m.body.value);
        w.close(34, end);
        break;
      }
      case 'requestVoteResponse': {
        const end = w.mark();
        writeRequestVoteResponse(w, m.body.value);
        w.close(42, end);
        break;
      }
      case 'appendEntries': {
        const end = w.mark();
        writeAppendEntries(w, m.body.value);
        w.close(50, end);
        break;
      }
      case 'appendEntriesResponse': {
        const end = w.mark();
        writeAppendEntriesResponse(w, m.body.value);
        w.close(58, end);
        break;
      }
      case 'heartbeat': {
        const end = w.mark();
        writeHeartbeat(w, m.body.value);
        w.close(66, end);
        break;
      }
      case 'heartbeatResponse': {
        const end = w.mark();
        writeHeartbeatResponse(w, m.body.value);
        w.close(74, end);
        break;
      }
      case 'propose': {
        const end = w.mark();
        writePropose(w, m.body.value);
        w.close(82, end);
        break;
      }
      case 'readIndex': {
        const end = w.mark();
        writeReadIndex(w, m.body.value);
        w.close(90, end);
        break;
      }
      case 'readIndexResponse': {
        const end = w.mark();
        writeReadIndexResponse(w, m.body.value);
        w.close(98, end);
        break;
      }
      case 'preVote': {
        const end = w.mark();
        writePreVote(w, m.body.value);
        w.close(106, end);
        break;
      }
      case 'preVoteResponse': {
        const end = w.mark();
        writePreVoteResponse(w, m.body.value);
        w.close(114, end);
        break;
      }
      case 'timeoutNow': {
        const end = w.mark();
        writeTimeoutNow(w, m.body.value);
        w.close(122, end);
        break;
      }
      case 'proposeConfiguration': {
        const end = w.mark();
        writeProposeConfiguration(w, m.body.value);
        w.close(130, end);
        break;
      }
      default:
        unreachable(m.body);
    }
  }
  if (m.term !== 0) w.int64Number(24, m.term);
  if (m.to !== 0n) w.int64(16, m.to);
  if (m.from !== 0n) w.int64(8, m.from);
}

export function createEntry(fields: Partial<Entry>): Entry {
  return { index: fields.index ?? 0, term: fields.term ?? 0, kind: fields.kind ?? 0, data: fields.data ?? EMPTY };
}

export const emptyEntry: Entry = createEntry({});

export function readEntry(r: Reader, end: number, before: Entry): Entry {
  let { index, term, kind, data } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        index = r.uint64Number();
        break;
      case 16:
        term = r.uint64Number();
        break;
      case 24:
        kind = r.int32();
        break;
      case 34:
        data = r.bytes();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { index, term, kind, data };
}

export function writeEntry(w: Writer, m: Entry): void {
  if (m.data.length > 0) w.bytes(34, m.data);
  if (m.kind !== 0) w.int32(24, m.kind);
  if (m.term !== 0) w.int64Number(16, m.term);
  if (m.index !== 0) w.int64Number(8, m.index);
}

export function createRequestVote(fields: Partial<RequestVote>): RequestVote {
  return { lastLogIndex: fields.lastLogIndex ?? 0, lastLogTerm: fields.lastLogTerm ?? 0, byTransfer: fields.byTransfer ?? false };
}

export const emptyRequestVote: RequestVote = createRequestVote({});

export function readRequestVote(r: Reader, end: number, before: RequestVote): RequestVote {
  let { lastLogIndex, lastLogTerm, byTransfer } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        lastLogIndex = r.uint64Number();
        break;
      case 16:
        lastLogTerm = r.uint64Number();
        break;
      case 24:
        byTransfer = r.bool();
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { lastLogIndex, lastLogTerm, byTransfer };
}

export function writeRequestVote(w: Writer, m: RequestVote): void {
  if (m.byTransfer) w.bool(24, m.byTransfer);
  if (m.lastLogTerm !== 0) w.int64Number(16, m.lastLogTerm);
  if (m.lastLogIndex !== 0) w.int64Number(8, m.lastLogIndex);
}

export function createRequestVoteResponse(fields: Partial<RequestVoteResponse>): RequestVoteResponse {
  return { granted: fields.granted ?? false };
}

export const emptyRequestVoteResponse: RequestVoteResponse = createRequestVoteResponse({});

export function readRequestVoteResponse(r: Reader, end: number, before: RequestVoteResponse): RequestVoteResponse {
  let { granted } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        granted = r.bool();
        break;
      default:
        r.unknown(tag, [1]);
    }
  }
  r.leave(end);
  return { granted };
}

export function writeRequestVoteResponse(w: Writer, m: RequestVoteResponse): void {
  if (m.granted) w.bool(8, m.granted);
}

export function createPreVote(fields: Partial<PreVote>): PreVote {
  return { lastLogIndex: fields.lastLogIndex ?? 0, lastLogTerm: fields.lastLogTerm ?? 0 };
}

export const emptyPreVote: PreVote = createPreVote({});

export function readPreVote(r: Reader, end: number, before: PreVote): PreVote {
  let { lastLogIndex, lastLogTerm } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        lastLogIndex = r.uint64Number();
        break;
      case 16:
        lastLogTerm = r.uint64Number();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { lastLogIndex, lastLogTerm };
}

export function writePreVote(w: Writer, m: PreVote): void {
  if (m.lastLogTerm !== 0) w.int64Number(16, m.lastLogTerm);
  if (m.lastLogIndex !== 0) w.int64Number(8, m.lastLogIndex);
}

export function createPreVoteResponse(fields: Partial<PreVoteResponse>): PreVoteResponse {
  return { granted: fields.granted ?? false, askedInTerm: fields.askedInTerm ?? 0, hasLeader: fields.hasLeader ?? false };
}

export const emptyPreVoteResponse: PreVoteResponse = createPreVoteResponse({});

export function readPreVoteResponse(r: Reader, end: number, before: PreVoteResponse): PreVoteResponse {
  let { granted, askedInTerm, hasLeader } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        granted = r.bool();
        break;
      case 16:
        askedInTerm = r.uint64Number();
        break;
      case 24:
        hasLeader = r.bool();
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { granted, askedInTerm, hasLeader };
}

export function writePreVoteResponse(w: Writer, m: PreVoteResponse): void {
  if (m.hasLeader) w.bool(24, m.hasLeader);
  if (m.askedInTerm !== 0) w.int64Number(16, m.askedInTerm);
  if (m.granted) w.bool(8, m.granted);
}

export function createAppendEntries(fields: Partial<AppendEntries>): AppendEntries {
  return {
    prevLogIndex: fields.prevLogIndex ?? 0,
    prevLogTerm: fields.prevLogTerm ?? 0,
    entries: fields.entries ?? noItems,
    leaderCommit: fields.leaderCommit ?? 0,
    needsNoAnswer: fields.needsNoAnswer ?? false,
  };
}

export const emptyAppendEntries: AppendEntries = createAppendEntries({});

export function readAppendEntries(r: Reader, end: number, before: AppendEntries): AppendEntries {
  let { prevLogIndex, prevLogTerm, entries, leaderCommit, needsNoAnswer } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        prevLogIndex = r.uint64Number();
        break;
      case 16:
        prevLogTerm = r.uint64Number();
        break;
      case 26:
        entries = append(entries, readEntry(r, r.enter(), emptyEntry));
        break;
      case 32:
        leaderCommit = r.uint64Number();
        break;
      case 40:
        needsNoAnswer = r.bool();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5]);
    }
  }
  r.leave(end);
  return { prevLogIndex, prevLogTerm, entries, leaderCommit, needsNoAnswer };
}

export function writeAppendEntries(w: Writer, m: AppendEntries): void {
  if (m.needsNoAnswer) w.bool(40, m.needsNoAnswer);
  if (m.leaderCommit !== 0) w.int64Number(32, m.leaderCommit);
  for (let i = m.entries.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeEntry(w, m.entries[i] as Entry);
    w.close(26, end);
  }
  if (m.prevLogTerm !== 0) w.int64Number(16, m.prevLogTerm);
  if (m.prevLogIndex !== 0) w.int64Number(8, m.prevLogIndex);
}

export function createAppendEntriesResponse(fields: Partial<AppendEntriesResponse>): AppendEntriesResponse {
  return {
    success: fields.success ?? false,
    matchIndex: fields.matchIndex ?? 0,
    conflictIndex: fields.conflictIndex ?? 0,
    conflictTerm: fields.conflictTerm ?? 0,
  };
}

export const emptyAppendEntriesResponse: AppendEntriesResponse = createAppendEntriesResponse({});

export function readAppendEntriesResponse(r: Reader, end: number, before: AppendEntriesResponse): AppendEntriesResponse {
  let { success, matchIndex, conflictIndex, conflictTerm } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        success = r.bool();
        break;
      case 16:
        matchIndex = r.uint64Number();
        break;
      case 24:
        conflictIndex = r.uint64Number();
        break;
      case 32:
        conflictTerm = r.uint64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { success, matchIndex, conflictIndex, conflictTerm };
}

export function writeAppendEntriesResponse(w: Writer, m: AppendEntriesResponse): void {
  if (m.conflictTerm !== 0) w.int64Number(32, m.conflictTerm);
  if (m.conflictIndex !== 0) w.int64Number(24, m.conflictIndex);
  if (m.matchIndex !== 0) w.int64Number(16, m.matchIndex);
  if (m.success) w.bool(8, m.success);
}

export function createHeartbeat(fields: Partial<Heartbeat>): Heartbeat {
  return { leaderCommit: fields.leaderCommit ?? 0, readRound: fields.readRound ?? 0, survey: fields.survey };
}

export const emptyHeartbeat: Heartbeat = createHeartbeat({});

export function readHeartbeat(r: Reader, end: number, before: Heartbeat): Heartbeat {
  let { leaderCommit, readRound, survey } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        leaderCommit = r.uint64Number();
        break;
      case 16:
        readRound = r.uint64Number();
        break;
      case 26:
        survey = readFitnessSurvey(r, r.enter(), survey ?? emptyFitnessSurvey);
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { leaderCommit, readRound, survey };
}

export function writeHeartbeat(w: Writer, m: Heartbeat): void {
  if (m.survey !== undefined) {
    const end = w.mark();
    writeFitnessSurvey(w, m.survey);
    w.close(26, end);
  }
  if (m.readRound !== 0) w.int64Number(16, m.readRound);
  if (m.leaderCommit !== 0) w.int64Number(8, m.leaderCommit);
}

export function createFitnessSurvey(fields: Partial<FitnessSurvey>): FitnessSurvey {
  return {
    commit: fields.commit ?? 0,
    majority: fields.majority,
    fastestSyncMs: fields.fastestSyncMs ?? 0,
    unfit: fields.unfit ?? noItems,
  };
}

export const emptyFitnessSurvey: FitnessSurvey = createFitnessSurvey({});

export function readFitnessSurvey(r: Reader, end: number, before: FitnessSurvey): FitnessSurvey {
  let { commit, majority, fastestSyncMs, unfit } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        commit = r.uint64Number();
        break;
      case 18:
        majority = readVitals(r, r.enter(), majority ?? emptyVitals);
        break;
      case 24:
        fastestSyncMs = r.uint64Number();
        break;
      case 34:
        unfit = append(unfit, readUnfitMember(r, r.enter(), emptyUnfitMember));
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4]);
    }
  }
  r.leave(end);
  return { commit, majority, fastestSyncMs, unfit };
}

export function writeFitnessSurvey(w: Writer, m: FitnessSurvey): void {
  for (let i = m.unfit.length - 1; i >= 0; i--) {
    const end = w.mark();
    writeUnfitMember(w, m.unfit[i] as UnfitMember);
    w.close(34, end);
  }
  if (m.fastestSyncMs !== 0) w.int64Number(24, m.fastestSyncMs);
  if (m.majority !== undefined) {
    const end = w.mark();
    writeVitals(w, m.majority);
    w.close(18, end);
  }
  if (m.commit !== 0) w.int64Number(8, m.commit);
}

export function createUnfitMember(fields: Partial<UnfitMember>): UnfitMember {
  return { id: fields.id ?? 0n, isSilent: fields.isSilent ?? false };
}

export const emptyUnfitMember: UnfitMember = createUnfitMember({});

export function readUnfitMember(r: Reader, end: number, before: UnfitMember): UnfitMember {
  let { id, isSilent } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        id = r.uint64();
        break;
      case 16:
        isSilent = r.bool();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { id, isSilent };
}

export function writeUnfitMember(w: Writer, m: UnfitMember): void {
  if (m.isSilent) w.bool(16, m.isSilent);
  if (m.id !== 0n) w.int64(8, m.id);
}

export function createVitals(fields: Partial<Vitals>): Vitals {
  return { diskTicks: fields.diskTicks ?? 0, stallMs: fields.stallMs ?? 0, lagTicks: fields.lagTicks ?? 0 };
}

export const emptyVitals: Vitals = createVitals({});

export function readVitals(r: Reader, end: number, before: Vitals): Vitals {
  let { diskTicks, stallMs, lagTicks } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        diskTicks = r.uint64Number();
        break;
      case 16:
        stallMs = r.uint64Number();
        break;
      case 24:
        lagTicks = r.uint64Number();
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { diskTicks, stallMs, lagTicks };
}

export function writeVitals(w: Writer, m: Vitals): void {
  if (m.lagTicks !== 0) w.int64Number(24, m.lagTicks);
  if (m.stallMs !== 0) w.int64Number(16, m.stallMs);
  if (m.diskTicks !== 0) w.int64Number(8, m.diskTicks);
}

export function createHeartbeatResponse(fields: Partial<HeartbeatResponse>): HeartbeatResponse {
  return { readRound: fields.readRound ?? 0, quietMs: fields.quietMs ?? 0, fitness: fields.fitness };
}

export const emptyHeartbeatResponse: HeartbeatResponse = createHeartbeatResponse({});

export function readHeartbeatResponse(r: Reader, end: number, before: HeartbeatResponse): HeartbeatResponse {
  let { readRound, quietMs, fitness } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        readRound = r.uint64Number();
        break;
      case 16:
        quietMs = r.uint64Number();
        break;
      case 26:
        fitness = readFitness(r, r.enter(), fitness ?? emptyFitness);
        break;
      default:
        r.unknown(tag, [1, 2, 3]);
    }
  }
  r.leave(end);
  return { readRound, quietMs, fitness };
}

export function writeHeartbeatResponse(w: Writer, m: HeartbeatResponse): void {
  if (m.fitness !== undefined) {
    const end = w.mark();
    writeFitness(w, m.fitness);
    w.close(26, end);
  }
  if (m.quietMs !== 0) w.int64Number(16, m.quietMs);
  if (m.readRound !== 0) w.int64Number(8, m.readRound);
}

export function createFitness(fields: Partial<Fitness>): Fitness {
  return {
    priority: fields.priority ?? 0,
    syncMs: fields.syncMs ?? 0,
    canLead: fields.canLead ?? false,
    vitals: fields.vitals,
    problem: fields.problem ?? 0,
    hasSlowDisk: fields.hasSlowDisk ?? false,
  };
}

export const emptyFitness: Fitness = createFitness({});

export function readFitness(r: Reader, end: number, before: Fitness): Fitness {
  let { priority, syncMs, canLead, vitals, problem, hasSlowDisk } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        priority = r.uint32();
        break;
      case 16:
        syncMs = r.uint64Number();
        break;
      case 24:
        canLead = r.bool();
        break;
      case 34:
        vitals = readVitals(r, r.enter(), vitals ?? emptyVitals);
        break;
      case 40:
        problem = r.int32();
        break;
      case 48:
        hasSlowDisk = r.bool();
        break;
      default:
        r.unknown(tag, [1, 2, 3, 4, 5, 6]);
    }
  }
  r.leave(end);
  return { priority, syncMs, canLead, vitals, problem, hasSlowDisk };
}

export function writeFitness(w: Writer, m: Fitness): void {
  if (m.hasSlowDisk) w.bool(48, m.hasSlowDisk);
  if (m.problem !== 0) w.int32(40, m.problem);
  if (m.vitals !== undefined) {
    const end = w.mark();
    writeVitals(w, m.vitals);
    w.close(34, end);
  }
  if (m.canLead) w.bool(24, m.canLead);
  if (m.syncMs !== 0) w.int64Number(16, m.syncMs);
  if (m.priority !== 0) w.uint32(8, m.priority);
}

export function createTimeoutNow(_fields: Partial<TimeoutNow>): TimeoutNow {
  return {};
}

export const emptyTimeoutNow: TimeoutNow = createTimeoutNow({});

export function readTimeoutNow(r: Reader, end: number, _before: TimeoutNow): TimeoutNow {
  while (r.at < end) r.unknown(r.tag(), []);
  r.leave(end);
  return {};
}

export function writeTimeoutNow(_w: Writer, _m: TimeoutNow): void {}

export function createPropose(fields: Partial<Propose>): Propose {
  return { commands: fields.commands ?? noItems };
}

export const emptyPropose: Propose = createPropose({});

export function readPropose(r: Reader, end: number, before: Propose): Propose {
  let { commands } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 10:
        commands = append(commands, r.bytes());
        break;
      default:
        r.unknown(tag, [1]);
    }
  }
  r.leave(end);
  return { commands };
}

export function writePropose(w: Writer, m: Propose): void {
  for (let i = m.commands.length - 1; i >= 0; i--) {
    w.bytes(10, m.commands[i] as Uint8Array);
  }
}

export function createProposeConfiguration(fields: Partial<ProposeConfiguration>): ProposeConfiguration {
  return { basis: fields.basis ?? 0, target: fields.target ?? EMPTY };
}

export const emptyProposeConfiguration: ProposeConfiguration = createProposeConfiguration({});

export function readProposeConfiguration(r: Reader, end: number, before: ProposeConfiguration): ProposeConfiguration {
  let { basis, target } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        basis = r.uint64Number();
        break;
      case 18:
        target = r.bytes();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { basis, target };
}

export function writeProposeConfiguration(w: Writer, m: ProposeConfiguration): void {
  if (m.target.length > 0) w.bytes(18, m.target);
  if (m.basis !== 0) w.int64Number(8, m.basis);
}

export function createReadIndex(fields: Partial<ReadIndex>): ReadIndex {
  return { context: fields.context ?? 0 };
}

export const emptyReadIndex: ReadIndex = createReadIndex({});

export function readReadIndex(r: Reader, end: number, before: ReadIndex): ReadIndex {
  let { context } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        context = r.uint64Number();
        break;
      default:
        r.unknown(tag, [1]);
    }
  }
  r.leave(end);
  return { context };
}

export function writeReadIndex(w: Writer, m: ReadIndex): void {
  if (m.context !== 0) w.int64Number(8, m.context);
}

export function createReadIndexResponse(fields: Partial<ReadIndexResponse>): ReadIndexResponse {
  return { context: fields.context ?? 0, readIndex: fields.readIndex ?? 0 };
}

export const emptyReadIndexResponse: ReadIndexResponse = createReadIndexResponse({});

export function readReadIndexResponse(r: Reader, end: number, before: ReadIndexResponse): ReadIndexResponse {
  let { context, readIndex } = before;
  while (r.at < end) {
    const tag = r.tag();
    switch (tag) {
      case 8:
        context = r.uint64Number();
        break;
      case 16:
        readIndex = r.uint64Number();
        break;
      default:
        r.unknown(tag, [1, 2]);
    }
  }
  r.leave(end);
  return { context, readIndex };
}

export function writeReadIndexResponse(w: Writer, m: ReadIndexResponse): void {
  if (m.readIndex !== 0) w.int64Number(16, m.readIndex);
  if (m.context !== 0) w.int64Number(8, m.context);
}
