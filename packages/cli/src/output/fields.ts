// The `-w fields` format of etcdctl: one `"Name" : value` per line, with strings quoted as in Go.
import { hexId, messageOf, utf8 } from '@distrokv/base';
import type { etcdserverpb, mvccpb } from '@distrokv/client';
import { formatElapsed } from '../duration.ts';
import { goQuote } from './escape.ts';
import type { EndpointHealth, Format } from './formatter.ts';
import { type RecordField, isList, isRows } from './record.ts';

type Field = readonly [name: string, value: string | number | bigint | boolean];

/** As in etcdctl, `--hex` prints IDs in hexadecimal and leaves keys and values as quoted strings. */
export function fieldsFormat({ hex }: { readonly hex: boolean }): Format {
  const idText = hex ? hexId : String;
  const leaseText = hex ? (id: bigint): string => hexId(id).padStart(16, '0') : String;

  const headerFields = (header: etcdserverpb.ResponseHeader | undefined): Field[] => {
    if (!header) return [];
    const { clusterId, memberId, revision, raftTerm } = header;
    const ids: Field[] = [
      ['ClusterID', idText(clusterId)],
      ['MemberID', idText(memberId)],
    ];
    // Responses that do not concern keys have no revision.
    return [...ids, ...(revision > 0 ? [['Revision', revision] as const] : []), ['RaftTerm', raftTerm]];
  };
  const keyValueFields = (kv: mvccpb.KeyValue, prefix: 'Prev' | ''): Field[] => [
    [`${prefix}Key`, goQuote(kv.key)],
    [`${prefix}CreateRevision`, kv.createRevision],
    [`${prefix}ModRevision`, kv.modRevision],
    [`${prefix}Version`, kv.version],
    [`${prefix}Value`, goQuote(kv.value)],
    [`${prefix}Lease`, leaseText(kv.lease)],
  ];
  const putFields = ({ header, prevKv }: etcdserverpb.PutResponse): Field[] => [
    ...headerFields(header),
    ...(prevKv ? keyValueFields(prevKv, 'Prev') : []),
  ];
  const rangeFields = ({ header, kvs, more, count }: etcdserverpb.RangeResponse): Field[] => [
    ...headerFields(header),
    ...kvs.flatMap((kv) => keyValueFields(kv, '')),
    ['More', more],
    ['Count', count],
  ];
  const deleteFields = ({ header, deleted, prevKvs }: etcdserverpb.DeleteRangeResponse): Field[] => [
    ...headerFields(header),
    ['Deleted', deleted],
    ...prevKvs.flatMap((kv) => keyValueFields(kv, 'Prev')),
  ];
  const responseOpFields = ({ response }: etcdserverpb.ResponseOp): Field[] => {
    switch (response?.case) {
      case 'responsePut':
        return putFields(response.value);
      case 'responseRange':
        return rangeFields(response.value);
      case 'responseDeleteRange':
        return deleteFields(response.value);
      default:
        return [];
    }
  };
  const statusFields = (endpoint: string, status: etcdserverpb.StatusResponse): Field[] => [
    ...headerFields(status.header),
    ['Version', quote(status.version)],
    ['StorageVersion', quote(status.storageVersion)],
    ['DBSize', status.dbSize],
    ['DBSizeInUse', status.dbSizeInUse],
    ['DBSizeQuota', status.dbSizeQuota],
    ['Leader', status.leader],
    ['IsLearner', status.isLearner],
    ['RaftIndex', status.raftIndex],
    ['RaftAppliedIndex', status.raftAppliedIndex],
    ['Errors', `[${status.errors.map(quote).join(' ')}]`],
    ['Endpoint', quote(endpoint)],
    ['DowngradeTargetVersion', quote(status.downgradeInfo?.targetVersion ?? '')],
    ['DowngradeEnabled', status.downgradeInfo?.enabled ?? false],
  ];
  const memberFields = (member: etcdserverpb.Member): Field[] => [
    ['ID', idText(member.id)],
    ['Name', quote(member.name)],
    ...member.peerURLs.map((url): Field => ['PeerURL', quote(url)]),
    ...member.clientURLs.map((url): Field => ['ClientURL', quote(url)]),
    ['IsLearner', member.isLearner],
  ];
  const members: Format['memberList'] = ({ header, members: all }) =>
    lines(headerFields(header)) + all.map((member) => `${lines(memberFields(member))}\n`).join('');
  const recordFields = ({ name, value, enumName }: RecordField): Field[] => {
    // etcdctl prints two spaces before an enum value.
    if (enumName !== undefined) return [[name, ` ${enumName}`]];
    if (isRows(value)) return value.rows.flatMap((row) => row.flatMap(recordFields));
    return (isList(value) ? [...value] : [value]).map((item) => {
      if (typeof item === 'bigint') return [name, leaseText(item)];
      return [name, typeof item === 'string' ? quote(item) : item instanceof Uint8Array ? goQuote(item) : item];
    });
  };

  return {
    put: (response) => lines(putFields(response)),
    get: (response) => lines(rangeFields(response)),
    delete: (response) => lines(deleteFields(response)),
    endpointStatus: (list) =>
      list.map(({ endpoint, status }) => (status instanceof Error ? '' : `${lines(statusFields(endpoint, status))}\n`)).join(''),
    endpointHealth: (list) => list.map((item) => `${lines(healthFields(item))}\n`).join(''),
    watch: ({ header, events }) =>
      lines([
        ...headerFields(header),
        ...events.flatMap(({ type, kv, prevKv }): Field[] => [
          ['Type', type === 1 ? 'DELETE' : 'PUT'],
          ...(prevKv ? keyValueFields(prevKv, 'Prev') : []),
          ...(kv ? keyValueFields(kv, '') : []),
        ]),
      ]),
    txn: ({ header, succeeded, responses }) =>
      lines([...headerFields(header), ['Succeeded', succeeded], ...responses.flatMap(responseOpFields)]),
    record: ({ header, fields }) => lines([...headerFields(header), ...fields.flatMap(recordFields)]),
    memberList: members,
    memberChange: members,
  };
}

function healthFields({ endpoint, tookMs, error }: EndpointHealth): Field[] {
  return [
    ['Endpoint', quote(endpoint)],
    ['Health', error === undefined],
    ['Took', formatElapsed(tookMs)],
    ['Error', error ? messageOf(error) : ''],
  ];
}

function lines(fields: readonly Field[]): string {
  return fields.map(([name, value]) => `"${name}" : ${value}\n`).join('');
}

function quote(value: string): string {
  return goQuote(utf8(value));
}
