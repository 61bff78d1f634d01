// The log message for a change of a member's Raft role.
import { type MemberId, assert } from '@distrokv/base';
import type { SoftState } from '@distrokv/raft';

export function describeRole(state: SoftState, localId: MemberId): string {
  switch (state.role) {
    case 'leader':
      assert(state.leader === localId, 'the leader of a member in the leader role is itself');
      return 'became leader';
    case 'pre-candidate':
      return 'became pre-candidate';
    case 'candidate':
      return 'became candidate';
    case 'follower':
      return state.leader === undefined ? 'became follower, waiting for a leader' : 'became follower';
  }
}
