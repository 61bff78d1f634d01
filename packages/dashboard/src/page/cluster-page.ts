// The Cluster page: the health summary, full quotas, the members' Raft logs, and recent throughput and latency.
import { conditionOf, roleOf, summarizeCluster } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { isTenant } from './access.ts';
import type { ClusterState } from './connection.ts';
import { LogSection } from './log-section.ts';
import { Members } from './members.ts';
import type { PageProps } from './page-props.ts';
import { HistorySection } from './history-section.ts';
import { Summary } from './summary.ts';
import { FullQuotas } from './usage/quotas.ts';

export function ClusterPage({ state, connection }: PageProps): JSX.Element {
  const { history, status, unreachableMs } = state;
  // An embedded store without ports cannot have peers.
  const hasPorts = status.members.some(({ clientUrls }) => clientUrls.length > 0);
  const canManage = hasPorts && history.readOnly === undefined && !isTenant(history);
  return h(
    'div',
    {},
    h(
      Summary,
      { summary: summarizeCluster(conditionOf(history.from, status, unreachableMs)) },
      unreachableMs !== undefined && h(OtherMemberLinks, { state }),
      unreachableMs === undefined && canManage && h(Members, { state, connection }),
    ),
    h(FullQuotas, { connection }),
    h(LogSection, { state }),
    h(HistorySection, { state }),
  );
}

/** Links to the dashboards of the other members, shown while this member is unreachable. */
function OtherMemberLinks({ state: { history, status } }: { readonly state: ClusterState }): JSX.Element {
  const others = status.members.filter(({ name, clientUrls }) => name !== history.from && clientUrls.length > 0);
  const reachable = others.filter((member) => roleOf(member) !== 'silent');
  const links = (reachable.length > 0 ? reachable : others).map(({ name, clientUrls }) => h('a', { href: clientUrls[0] }, `Open ${name}`));
  return h('p', { class: 'links' }, links);
}
