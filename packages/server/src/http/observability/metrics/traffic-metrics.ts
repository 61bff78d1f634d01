// Metrics of client RPCs and of the traffic between members.
import { type MemberId, hexId } from '@distrokv/base';
import { type MethodCounts, type ServerCounts, StatusCode } from '@distrokv/grpc';
import type { PeerTraffic } from '../../../consensus/peers/transport.ts';
import { type Labels, type Metric, type Sample, counter, gauge, histogram } from '../../../common/metrics-format.ts';

/** The names that grpc-go gives the status codes, indexed by code. */
const codes = Object.keys(StatusCode).map((name) => {
  if (name === 'ok') return 'OK';
  if (name === 'cancelled') return 'Canceled';
  return name.replace(/(?:^|-)(.)/g, (_, letter: string) => letter.toUpperCase());
});

export function* clientMetrics(counts: ServerCounts): Iterable<Metric> {
  const methods = [...counts.methods].map((method) => ({ method, labels: labelsOf(method) }));
  const samples = (value: (method: MethodCounts) => number): Sample[] => methods.map(({ method, labels }) => [value(method), labels]);
  const sum = (value: (method: MethodCounts) => number): number => methods.reduce((total, { method }) => total + value(method), 0);
  yield counter(
    'grpc_server_started_total',
    'Total number of RPCs started.',
    samples(({ started }) => started),
  );
  const handled = methods.flatMap(({ method, labels }) =>
    // Codes that never occurred are omitted, except for OK, so that rate() has a series to start from.
    method.handled.flatMap((count, code): Sample[] =>
      count > 0 || code === 0 ? [[count, { grpc_code: codes[code] as string, ...labels }]] : [],
    ),
  );
  yield counter('grpc_server_handled_total', 'Total number of RPCs completed, by status code.', handled);
  yield counter(
    'grpc_server_msg_received_total',
    'Total number of gRPC messages received from clients.',
    samples(({ received }) => received),
  );
  yield counter(
    'grpc_server_msg_sent_total',
    'Total number of gRPC messages sent to clients.',
    samples(({ sent }) => sent),
  );
  const times = methods.flatMap(({ method: { handling }, labels }): Sample[] => (handling ? [[handling, labels]] : []));
  yield histogram('grpc_server_handling_seconds', 'Latency of RPCs from start to completion, in seconds.', times);
  yield counter(
    'etcd_network_client_grpc_received_bytes_total',
    'Total bytes received from gRPC clients.',
    sum(({ receivedBytes }) => receivedBytes),
  );
  yield counter(
    'etcd_network_client_grpc_sent_bytes_total',
    'Total bytes sent to gRPC clients.',
    sum(({ sentBytes }) => sentBytes),
  );
  const clients = [...counts.clients].flatMap(({ version, unary, streams }): Sample[] => [
    [unary, { client_api_version: version, type: 'unary' }],
    [streams, { client_api_version: version, type: 'stream' }],
  ]);
  yield counter(
    'etcd_server_client_requests_total',
    'Total number of client requests, by the API version that the client reports.',
    clients,
  );
}

function labelsOf({ path, kind }: MethodCounts): Labels {
  const [, service = '', method = ''] = path.split('/');
  return { grpc_method: method, grpc_service: service, grpc_type: kind.replace('-', '_') };
}

export function* peerMetrics(localId: MemberId, all: readonly PeerTraffic[]): Iterable<Metric> {
  const samples = (label: 'From' | 'To', value: (peer: PeerTraffic) => Sample[0]): Sample[] =>
    all.map((peer) => [value(peer), { [label]: hexId(peer.member) }]);
  const pairs = (value: (peer: PeerTraffic) => number): Sample[] =>
    all.map((peer) => [value(peer), { Local: hexId(localId), Remote: hexId(peer.member) }]);
  const self: Sample = [1, { Local: hexId(localId), Remote: hexId(localId) }];
  yield gauge('etcd_network_known_peers', 'Members of the cluster that this member knows.', [self, ...pairs(() => 1)]);
  yield gauge(
    'etcd_network_active_peers',
    'Whether the peer is connected (1) or not (0).',
    pairs(({ isConnected }) => Number(isConnected)),
  );
  yield counter(
    'etcd_network_peer_sent_bytes_total',
    'Approximate total bytes of Raft messages sent to the peer.',
    samples('To', ({ sentBytes }) => sentBytes),
  );
  yield counter(
    'etcd_network_peer_received_bytes_total',
    'Approximate total bytes of Raft messages received from the peer.',
    samples('From', ({ receivedBytes }) => receivedBytes),
  );
  yield counter(
    'etcd_network_peer_sent_failures_total',
    'Total number of messages that could not be delivered to the peer.',
    samples('To', ({ lostMessages }) => lostMessages),
  );
  yield counter(
    'etcd_network_disconnected_peers_total',
    'Total number of disconnections from the peer.',
    pairs(({ disconnects }) => disconnects),
  );
  yield* snapshotMetrics(all);
  yield histogram(
    'etcd_network_peer_round_trip_time_seconds',
    'Round-trip time to the peer, in seconds.',
    samples('To', ({ roundTrips }) => roundTrips),
  );
}

/** Covers only the peers to which this member has started to send a Raft snapshot. */
function* snapshotMetrics(all: readonly PeerTraffic[]): Iterable<Metric> {
  const peers = all.map((peer) => ({ peer, delivered: peer.snapshots.counts.reduce((sum, count) => sum + count, 0) }));
  const sent = peers.filter(({ peer, delivered }) => delivered + peer.snapshotFailures + peer.snapshotsUnderWay > 0);
  const samples = (value: (entry: (typeof sent)[number]) => Sample[0]): Sample[] =>
    sent.map((entry) => [value(entry), { To: hexId(entry.peer.member) }]);
  const name = 'etcd_network_snapshot_send';
  yield counter(
    `${name}_success`,
    'Total number of Raft snapshots delivered to the peer.',
    samples(({ delivered }) => delivered),
  );
  yield counter(
    `${name}_failures`,
    'Total number of failed Raft snapshot transfers to the peer.',
    samples(({ peer }) => peer.snapshotFailures),
  );
  yield gauge(
    `${name}_inflights_total`,
    'Number of Raft snapshot transfers in flight to the peer.',
    samples(({ peer }) => peer.snapshotsUnderWay),
  );
  yield histogram(
    `${name}_total_duration_seconds`,
    'Duration of successful Raft snapshot transfers, in seconds.',
    samples(({ peer }) => peer.snapshots),
  );
}
