// The `-w protobuf` format: responses in their wire encoding. As in etcdctl, some commands do not support it.
import { etcdserverpb as pb } from '@distrokv/client';
import { usage } from '../errors.ts';
import type { Format } from './formatter.ts';

const unsupported = (): never => {
  throw usage('this command does not support -w protobuf');
};

export const protobufFormat: Format = {
  put: (response) => pb.PutResponse.encode(response),
  get: (response) => pb.RangeResponse.encode(response),
  delete: (response) => pb.DeleteRangeResponse.encode(response),
  watch: (response) => pb.WatchResponse.encode(response),
  txn: (response) => pb.TxnResponse.encode(response),
  memberList: (response) => pb.MemberListResponse.encode(response),
  endpointStatus: unsupported,
  endpointHealth: unsupported,
  record: ({ encode }) => (encode ?? unsupported)(),
  memberChange({ kind, id, header, members }) {
    if (kind !== 'added') return pb.MemberRemoveResponse.encode({ header, members: [...members] });
    return pb.MemberAddResponse.encode({ header, member: members.find((member) => member.id === id), members: [...members] });
  },
};
