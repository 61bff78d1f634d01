// The line above the timeline.
import type { Span } from '@distrokv/pictures';
import { type ComponentChild, h } from 'preact';
import type { Player } from './player.ts';
import { statusAt } from './status.ts';

/** Summarizes the cluster's health at the playhead, or shows progress while the simulation catches up with it. */
export function statusLine(player: Player): ComponentChild[] {
  const { atMs, simulatedMs: worldMs } = player;
  if (worldMs < Math.floor(atMs))
    return [h('strong', {}, 'Simulating…'), ` ${(worldMs / 1000).toFixed(1)} of ${(atMs / 1000).toFixed(1)} s`];
  if (player.isAwaitingChange) return [h('strong', {}, 'Simulating…')];
  // The members of a run that breaks a guarantee often look healthy.
  if (player.checkResult.violation !== undefined)
    return [h('strong', { class: 'danger' }, 'This run violates a guarantee.'), ' The checker’s report is below the timeline.'];
  const { headline, detail } = statusAt(player);
  return [h('strong', {}, ...headline.map(span)), ' ', detail];
}

function span({ text, tone }: Span): ComponentChild | string {
  return tone === undefined ? text : h('span', { class: tone }, text);
}
