// Membership changes: add, promote and remove members, and transfer leadership. The server rejects a change that could
// cost the cluster its quorum, and the page shows its reason.
import { sortByName, formatList, type MemberStatus, roleOf } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { PageProps } from './page-props.ts';
import { errorMessage } from './text.ts';

export function Members({ state, connection }: PageProps): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const [message, setMessage] = useState<JSX.Element | string>('');
  const { history, status } = state;
  const canTransferLeadership = status.members.some((member) => member.name === history.from && roleOf(member) === 'leader');
  /** Sends the request once, without retrying, and shows the outcome. */
  const submitChange = (method: string, request: object, successMessage: string): void => {
    setMessage('Applying…');
    connection.call(method, request).then(
      () => setMessage(successMessage),
      (error: unknown) => setMessage(errorMessage(error)),
    );
  };
  const add = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const form = event.target as HTMLFormElement;
    const url = new FormData(form).get('url') as string;
    try {
      const { members } = await connection.call<{ members: readonly ListedMember[] }>('cluster/member/add', {
        peerURLs: [url],
        isLearner: true,
      });
      setMessage(h(StartInstructions, { url, members }));
      form.reset();
    } catch (error) {
      setMessage(errorMessage(error));
    }
  };
  const button = h('button', { type: 'button', 'aria-expanded': isOpen, onClick: () => setOpen(!isOpen) }, 'Manage members');
  if (!isOpen) return h('div', { class: 'members' }, button);
  return h(
    'div',
    { class: 'members' },
    button,
    h(
      'ul',
      {},
      sortByName(status.members).map((member) =>
        h('li', { key: member.id }, h('strong', {}, member.name), h(Actions, { member, canTransferLeadership, submitChange })),
      ),
    ),
    h(
      'form',
      { onSubmit: (event: SubmitEvent) => void add(event) },
      h(
        'label',
        {},
        'Peer URL of the new member',
        h('input', { name: 'url', type: 'url', required: true, placeholder: 'http://10.0.0.14:2380' }),
      ),
      h('button', { type: 'submit' }, 'Add as learner'),
    ),
    h('p', { role: 'status' }, message),
  );
}

interface ActionsProps {
  readonly member: MemberStatus;
  /** Whether the connected member is the leader. Only the leader can transfer leadership. */
  readonly canTransferLeadership: boolean;
  readonly submitChange: (method: string, request: object, successMessage: string) => void;
}

function Actions({ member, canTransferLeadership, submitChange }: ActionsProps): JSX.Element[] {
  const { name, id, isVoter } = member;
  const ID = BigInt(`0x${id}`).toString();
  const [isConfirmed, setConfirmed] = useState(false);
  const action = (text: string, onClick: () => void): JSX.Element => h('button', { type: 'button', onClick }, text);
  const remove = (): void => submitChange('cluster/member/remove', { ID }, `${name} was removed from the cluster.`);
  return [
    ...(isVoter
      ? []
      : [action('Promote to voter', () => submitChange('cluster/member/promote', { ID }, `${name} is now a voting member.`))]),
    ...(isVoter && roleOf(member) === 'follower' && canTransferLeadership
      ? [action('Make leader', () => submitChange('maintenance/transfer-leadership', { targetID: ID }, `${name} is now the leader.`))]
      : []),
    isConfirmed ? action(`Remove ${name} permanently`, remove) : action('Remove', () => setConfirmed(true)),
  ];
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
