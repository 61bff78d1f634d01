// The dashboard's pages, in the order of the navigation bar.
import type { ComponentType } from 'preact';
import { ClusterPage } from './cluster-page.ts';
import { KeysPage } from './keys/keys-page.ts';
import { LivePage } from './live/live-page.ts';
import { QueuesPage } from './queues/queues-page.ts';
import { WritePathPage } from './write-path/write-path-page.ts';
import type { PageProps } from './page-props.ts';
import { StoragePage } from './storage-page.ts';
import { UsagePage } from './usage/usage-page.ts';

export interface Page {
  /** The page's part of the URL fragment, between the # and the first slash. */
  readonly id: string;
  readonly title: string;
  readonly view: ComponentType<PageProps>;
}

const cluster: Page = { id: 'cluster', title: 'Cluster', view: ClusterPage };
const dataPages: readonly [Page, ...Page[]] = [
  { id: 'keys', title: 'Keys', view: KeysPage },
  { id: 'live', title: 'Live', view: LivePage },
  { id: 'queues', title: 'Queues', view: QueuesPage },
  { id: 'usage', title: 'Usage', view: UsagePage },
];

export const pages: readonly [Page, ...Page[]] = [
  cluster,
  ...dataPages,
  { id: 'storage', title: 'Storage', view: StoragePage },
  { id: 'one-write', title: 'Write path', view: WritePathPage },
];

/** The pages of a user without the root role. */
export const tenantPages: readonly [Page, ...Page[]] = [...dataPages, cluster];
