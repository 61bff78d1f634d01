// Membership changes: add, promote and remove members, and transfer leadership. The server rejects a change that could
// cost the cluster its quorum, and the page shows its reason.
import { sortByName, formatList, type MemberStatus, roleOf } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useState } from 'preact/hooks';
import { type Actions, type Work, useActions } from './action.ts';
import type { PageProps } from './page-props.ts';

export function Members({ state, connection }: PageProps): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const actions = useActions();
  const add = actions.submit(async (_, form) => {
    const url = new FormData(form).get('url') as string;
    const request = { peerURLs: [url], isLearner: true };
    const { members } = await connection.change<{ members: readonly ListedMember[] }>('cluster/member/add', request);
    form.reset();
    return h(StartInstructions, { url, members });
  });
  const button = h('button', { type: 'button', 'aria-expanded': isOpen, onClick: () => setOpen(!isOpen) }, 'Manage members');
  if (!isOpen) return h('div', { class: 'members' }, button);
  return h(
    'div',
    { class: 'members' },
    button,
    h(
      'ul',
      {},
      sortByName(state.status.members).map((member) => h(MemberRow, { key: member.id, state, connection, member, actions })),
    ),
    h(
      'form',
      { onSubmit: add },
      h(
        'label',
        {},
        'Peer URL of the new member',
        h('input', { name: 'url', type: 'url', required: true, placeholder: 'http://10.0.0.14:2380' }),
      ),
      h('button', { type: 'submit', 'aria-disabled': actions.isBusy }, 'Add as learner'),
    ),
    actions.status,
  );
}

function MemberRow({
  state,
  connection,
  member,
  actions,
}: PageProps & { readonly member: MemberStatus; readonly actions: Actions }): JSX.Element {
  const { name, id, isVoter } = member;
  const ID = BigInt(`0x${id}`).toString();
  const leader = state.status.members.find((each) => roleOf(each) === 'leader');
  const promote: Work = async (run) => {
    const detail = 'From then on, it counts toward the majority that every write needs. A voter cannot become a learner again.';
    await run.ask({ title: `Promote ${name} to a voter?`, detail, agree: `Promote ${name}` });
    await connection.change('cluster/member/promote', { ID });
    return `${name} is now a voting member.`;
  };
  const lead: Work = async () => {
    if (leader !== undefined && leader.name !== state.history.from) return h(TransferInstructions, { leader, id });
    await connection.change('maintenance/transfer-leadership', { targetID: ID });
    return `${name} is now the leader.`;
  };
  const remove: Work = async (run) => {
    const detail = 'This cannot be undone. The member stops, and can come back only as a new member with an empty data directory.';
    await run.ask({ title: `Remove ${name} from the cluster?`, detail, agree: `Remove ${name} permanently` });
    await connection.change('cluster/member/remove', { ID });
    return `${name} was removed from the cluster.`;
  };
  return h(
    'li',
    {},
    h('strong', {}, name),
    !isVoter && actions.button('Promote to voter', promote),
    isVoter && roleOf(member) === 'follower' && actions.button('Make leader', lead),
    actions.button('Remove', remove),
  );
}

/** As in etcd, only the leader accepts the request to transfer its leadership. */
function TransferInstructions({ leader: { name, clientUrls }, id }: { readonly leader: MemberStatus; readonly id: string }): JSX.Element {
  return h(
    'span',
    {},
    'Only the leader can hand over its leadership. Do this in ',
    h('a', { href: clientUrls[0] }, `the dashboard of ${name}`),
    ', or run ',
    h('code', {}, `distrokv move-leader ${id} --endpoints ${clientUrls.join()}`),
  );
}

interface ListedMember {
  readonly name?: string;
  readonly peerURLs: readonly string[];
}

/**
 * Shows the command that starts the new member. The member has no name yet, so the command uses the placeholder NAME.
 */
function StartInstructions({ url, members }: { readonly url: string; readonly members: readonly ListedMember[] }): JSX.Element {
  const cluster = members.flatMap(({ name = 'NAME', peerURLs }) => peerURLs.map((each) => `${name}=${each}`)).join();
  const unstarted = formatList(members.filter(({ name }) => name === undefined).flatMap(({ peerURLs }) => peerURLs));
  const command = `distrokv server --name NAME --initial-cluster-state existing --initial-cluster ${cluster} --listen-peer-urls ${url} --initial-advertise-peer-urls ${url}`;
  return h(
    'span',
    {},
    `${unstarted} can now join as a learner. Run this command on its host, with a unique name in place of NAME: `,
    h('code', {}, command),
  );
}
