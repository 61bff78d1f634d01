// The `-w json` format of etcdctl. Field names are those of the API, bytes are base64, and zero values are omitted.
// 64-bit integers are written exactly as JSON numbers, which `JSON.stringify` cannot do, so this file has its own small
// serializer.
import type { etcdserverpb, mvccpb } from '@distrokv/client';
import { formatElapsed } from '../duration.ts';
import type { Format, MemberChange } from './formatter.ts';
import { type RecordField, isList, isRows } from './record.ts';

type Json = string | number | bigint | boolean | Uint8Array | readonly Json[] | JsonObject;
interface JsonObject {
  readonly [name: string]: Json | undefined;
}

export const jsonFormat: Format = {
  put: ({ header, prevKv }) => line({ header: headerOf(header), prev_kv: prevKv && pairOf(prevKv) }),
  get: ({ header, kvs, more, count }) => line({ header: headerOf(header), kvs: kvs.map(pairOf), more, count }),
  delete: ({ header, deleted, prevKvs }) => line({ header: headerOf(header), deleted, prev_kvs: prevKvs.map(pairOf) }),
  endpointStatus: (list) =>
    `${stringify(list.flatMap(({ endpoint, status }) => (status instanceof Error ? [] : [{ Endpoint: endpoint, Status: statusOf(status) }])))}\n`,
  endpointHealth: (list) =>
    `${stringify(list.map(({ endpoint, tookMs, error }) => ({ endpoint, health: error === undefined, took: formatElapsed(tookMs), error: error?.message })))}\n`,
  memberList: ({ header, members }) => line({ header: headerOf(header), members: members.map(memberOf) }),
  watch: ({ header, events, compactRevision, canceled, created, cancelReason }) => {
    const state = { CompactRevision: compactRevision, Canceled: canceled, Created: created, CancelReason: cancelReason };
    return `${stringify({ Header: headerOf(header), Events: events.map(eventOf), ...state })}\n`;
  },
  txn: ({ header, succeeded, responses }) => line({ header: headerOf(header), succeeded, responses: responses.map(resultOf) }),
  record: ({ header, fields }) => line({ header: headerOf(header), ...recordOf(fields) }),
  memberChange: (change) => line(changeOf(change, headerOf, memberOf)),
};

/** The format with `--hex`. As in etcdctl, the `member` commands print cluster and member IDs in hexadecimal. */
export const hexJsonFormat: Format = {
  ...jsonFormat,
  memberList: ({ header, members }) => line({ header: hexHeaderOf(header), members: members.map(hexMemberOf) }),
  memberChange: (change) => line(changeOf(change, hexHeaderOf, hexMemberOf)),
};

function changeOf(change: MemberChange, encodeHeader: typeof headerOf, encodeMember: typeof memberOf): JsonObject {
  const member = change.kind === 'added' ? change.members.find(({ id }) => id === change.id) : undefined;
  return { header: encodeHeader(change.header), member: member && encodeMember(member), members: change.members.map(encodeMember) };
}

function hexHeaderOf(header: etcdserverpb.ResponseHeader | undefined): JsonObject | undefined {
  return header && { ...headerOf(header), cluster_id: header.clusterId.toString(16), member_id: header.memberId.toString(16) };
}

function hexMemberOf(member: etcdserverpb.Member): JsonObject {
  return { ...memberOf(member), ID: member.id.toString(16) };
}

function recordOf(fields: readonly RecordField[]): JsonObject {
  return Object.fromEntries(
    fields.map(({ json, value }) => [json, isRows(value) ? value.rows.map((row) => omitEmpty(recordOf(row))) : value]),
  );
}

function headerOf(header: etcdserverpb.ResponseHeader | undefined): JsonObject | undefined {
  return (
    header &&
    omitEmpty({
      cluster_id: header.clusterId,
      member_id: header.memberId,
      revision: header.revision,
      raft_term: header.raftTerm,
    })
  );
}

function pairOf({ key, createRevision, modRevision, version, value, lease }: mvccpb.KeyValue): JsonObject {
  return omitEmpty({ key, create_revision: createRevision, mod_revision: modRevision, version, value, lease });
}

function eventOf({ type, kv, prevKv }: mvccpb.Event): JsonObject {
  return omitEmpty({ type, kv: kv && pairOf(kv), prev_kv: prevKv && pairOf(prevKv) });
}

/** Encodes the oneof as Go's encoding/json does, inside a "Response" object. */
function resultOf({ response }: etcdserverpb.ResponseOp): JsonObject {
  switch (response?.case) {
    case 'responsePut': {
      const { header, prevKv } = response.value;
      return { Response: { response_put: omitEmpty({ header: headerOf(header), prev_kv: prevKv && pairOf(prevKv) }) } };
    }
    case 'responseRange': {
      const { header, kvs, more, count } = response.value;
      return { Response: { response_range: omitEmpty({ header: headerOf(header), kvs: kvs.map(pairOf), more, count }) } };
    }
    case 'responseDeleteRange': {
      const { header, deleted, prevKvs } = response.value;
      return { Response: { response_delete_range: omitEmpty({ header: headerOf(header), deleted, prev_kvs: prevKvs.map(pairOf) }) } };
    }
    default:
      return {};
  }
}

function statusOf(status: etcdserverpb.StatusResponse): JsonObject {
  const { version, dbSize, leader, raftIndex, raftTerm, raftAppliedIndex, errors, dbSizeInUse, isLearner, storageVersion, dbSizeQuota } =
    status;
  const { enabled, targetVersion } = status.downgradeInfo ?? {};
  const rest = {
    version,
    dbSize,
    leader,
    raftIndex,
    raftTerm,
    raftAppliedIndex,
    errors,
    dbSizeInUse,
    isLearner,
    storageVersion,
    dbSizeQuota,
    downgradeInfo: status.downgradeInfo && omitEmpty({ enabled, targetVersion }),
    featureLevel: status.featureLevel,
  };
  return omitEmpty({ header: headerOf(status.header), ...rest });
}

function memberOf({ id, name, peerURLs, clientURLs, isLearner }: etcdserverpb.Member): JsonObject {
  return omitEmpty({ ID: id, name, peerURLs, clientURLs, isLearner });
}

function line(value: JsonObject): string {
  return `${stringify(omitEmpty(value))}\n`;
}

/** Drops zero values, like Go's `omitempty`. */
function omitEmpty(value: JsonObject): JsonObject {
  return Object.fromEntries(Object.entries(value).filter(([, field]) => !isZero(field)));
}

function isZero(value: Json | undefined): boolean {
  if (value === undefined || value === '' || value === 0 || value === 0n || value === false) return true;
  return (Array.isArray(value) || value instanceof Uint8Array) && value.length === 0;
}

function stringify(value: Json): string {
  if (typeof value === 'bigint') return value.toString();
  if (value instanceof Uint8Array) return JSON.stringify(Buffer.from(value.buffer, value.byteOffset, value.length).toString('base64'));
  if (typeof value !== 'object') return JSON.stringify(value);
  if (isList(value)) return `[${value.map(stringify).join()}]`;
  const fields = Object.entries(value).flatMap(([name, field]) =>
    field === undefined ? [] : [`${JSON.stringify(name)}:${stringify(field)}`],
  );
  return `{${fields.join()}}`;
}
