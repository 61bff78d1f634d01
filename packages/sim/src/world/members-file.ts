// The files and settings of automatic membership.
import type { Machine } from './machine.ts';

export const MEMBERS_FILE = '/etc/members';
export const SECRET_FILE = '/etc/secret';
export const SECRET = 'the secret of this cluster';

/** The contents of a members file: the desired members, and whether they may create a new cluster or recover a lost one. */
export interface Desired {
  readonly members: readonly Machine[];
  readonly bootstrap: boolean;
  readonly restore: boolean;
}

/** Gives a machine the peer secret from its next start. With authentication, it could not rejoin otherwise. */
export function withPeerSecret(machine: Machine): Machine {
  machine.config = { ...machine.config, peerSecretFile: SECRET_FILE };
  machine.files.set(SECRET_FILE, SECRET);
  return machine;
}

/** Makes a machine follow its members file from its next start. */
export function useMembersFile(machine: Machine, stopWaitMs: number): void {
  const { config } = machine;
  machine.config = {
    ...config,
    initialCluster: [{ name: config.name, peerUrls: config.initialAdvertisePeerUrls }],
    autoMembership: { membersFile: MEMBERS_FILE, secretFile: SECRET_FILE, stopWaitMs },
  };
  machine.files.set(SECRET_FILE, SECRET);
}

/** Lists or unlists a machine in every machine's file. The list never becomes empty. */
export function setListed(machines: readonly Machine[], machine: Machine, isListed: boolean): void {
  const members = machines.filter((each) => (each === machine ? isListed : listsItself(each)));
  if (members.length > 0) for (const { files } of machines) files.set(MEMBERS_FILE, fileOf({ members, bootstrap: false, restore: false }));
}

export const listsItself = ({ name, files }: Machine): boolean => files.get(MEMBERS_FILE)?.includes(`\n${name}=`) === true;

export function fileOf({ members, bootstrap, restore }: Desired): string {
  return [`bootstrap: ${bootstrap}`, `restore: ${restore}`, ...members.map(({ name }) => `${name}=http://${name}:2380`)].join('\n');
}
