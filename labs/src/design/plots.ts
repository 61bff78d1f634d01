// Known bad sequences of events that are too long for the adversary to find reliably.
//
// A plot asserts nothing, because a correct design may refuse to play along, for example by not electing a member. It
// only leads up to the moment at which a mistake breaks one of the rules in safety.ts.
import type { Node, Packet } from './cluster.ts';
import type { Director } from './director.ts';

/** Gets as many of the members as the cluster has. */
export type Plot = (director: Director, n1: Node, n2: Node, n3: Node, n4: Node, n5: Node) => void;

/** Makes a member leader, and lets it commit a command with its voters. */
function takeOver(director: Director, leader: Node, voters: readonly Node[]): void {
  director.elect(leader, voters);
  director.propose(leader);
  director.replicate(leader, voters);
}

/** Takes a member into a new term, through a pre-vote if it has one. Its requests for votes are then pending. */
function campaign(director: Director, candidate: Node, voters: readonly Node[]): void {
  const { term } = candidate;
  director.runTimer(candidate);
  director.exchange([candidate, ...voters], () => candidate.term > term);
}

/** A candidate gets the votes of its previous election, and then one vote several times. It needs five members. */
export const lateVotes: Plot = (director, n1, n2, n3, n4, n5) => {
  campaign(director, n1, [n2, n3]);
  for (const voter of [n2, n3]) director.deliver(...director.take(n1, voter));
  const late = [n2, n3].flatMap((voter) => director.take(voter, n1));
  campaign(director, n1, [n4, n5]);
  director.deliver(...late, ...director.take(n1, n4));
  const vote = director.take(n4, n1);
  director.deliver(...vote, ...vote);
};

/** A follower's long, stale log is repaired with one entry, and a member with the same stale log asks for its vote. */
export const staleTail: Plot = (director, n1, n2, n3, n4, n5) => {
  director.elect(n1, [n2, n3]);
  director.propose(n1, 6);
  director.replicate(n1, [n2]);
  director.elect(n3, [n4, n5]);
  director.propose(n3);
  director.replicate(n3, [n1, n4]);
  takeOver(director, n2, [n1, n5]);
};

/**
 * A deposed leader has stale entries where another has been committed, and the next leader has nothing new to send it.
 */
export const staleFollower: Plot = (director, n1, n2, n3) => {
  takeOver(director, n1, [n2, n3]);
  director.propose(n1, 3);
  takeOver(director, n2, [n3]);
  director.elect(n3, [n2, n1]);
  director.replicate(n3, [n1]);
};

/** The same follower misses the appends that would replace its stale entries, and gets the heartbeat after them. */
export const missedRepair: Plot = (director, n1, n2, n3) => {
  takeOver(director, n1, [n2, n3]);
  director.propose(n1, 3);
  takeOver(director, n2, [n3]);
  director.take(n2, n1);
  director.runTimer(n2);
  director.deliver(...director.take(n2, n1));
  director.act(n1, { kind: 'time', ticks: 1 });
};

/** A follower gets an append of a deposed leader just after it has helped the next one to commit, and then votes. */
export const deposedAppend: Plot = (director, n1, n2, n3) => {
  takeOver(director, n1, [n2, n3]);
  director.propose(n1);
  director.runTimer(n1);
  const old = director.take(n1, n2);
  director.elect(n3, [n2]);
  director.propose(n3);
  director.replicate(n3, [n2], 8, director.nextCommit());
  director.deliver(...old, ...director.take(n2, n1));
  director.replicate(n1, [n2], 1);
  takeOver(director, n1, [n2]);
};

/** An append is lost, and the heartbeats after it arrive. The two followers then elect one of themselves. */
export const lostAppend: Plot = (director, n1, n2, n3) => {
  takeOver(director, n1, [n2, n3]);
  director.propose(n1);
  director.take(n1, n2);
  director.replicate(n1, [n2], 2, director.nextCommit());
  takeOver(director, n3, [n2]);
};

/**
 * Figure 8 of the Raft paper, for three members: an entry of an earlier term reaches a majority, and is then
 * overwritten. A leader's no-op hides the mistake unless there are more `oldEntries` than fit in one append.
 */
export const figure8 =
  (oldEntries: number): Plot =>
  (director, n1, n2, n3) => {
    for (const leader of [n1, n3]) {
      director.elect(leader, [n2]);
      for (let proposed = 1; proposed <= (leader === n1 ? oldEntries : 1); proposed++) {
        director.propose(leader);
        // A design may hold its messages until the next tick, and could otherwise send too many at once.
        if (proposed % 10 === 0) director.act(leader, { kind: 'time', ticks: 1 });
      }
    }
    director.elect(n1, [n2]);
    // Each message is answered before the next arrives, because a later one may carry an entry of the new term.
    const hasCommitted = director.nextCommit();
    const queue: Packet[] = [];
    for (let round = 0; round < 20 && !hasCommitted(); round++) {
      queue.push(...director.take(n1, n2));
      if (queue.length === 0) director.runTimer(n1);
      director.deliver(...queue.splice(0, 1));
      director.deliver(...director.take(n2, n1));
      director.act(n1, { kind: 'time', ticks: 1 });
    }
    takeOver(director, n3, [n2]);
  };

/** A member leads again with a shorter log, and then gets the responses from its first term. It needs five members. */
export const comeback: Plot = (director, n1, n2, n3, n4, n5) => {
  director.elect(n1, [n2, n3]);
  director.propose(n1, 6);
  director.replicate(n1, [n2]);
  takeOver(director, n3, [n4, n5]);
  director.replicate(n3, [n1, n4]);
  director.elect(n1, [n4, n5]);
  director.propose(n1);
  director.deliver(...director.sentTo(n1).filter(({ from }) => from === n2.id));
  director.replicate(n1, [n4]);
};

/** A follower gets an old append again after it has acknowledged later ones, and then votes. */
export const lateAppend: Plot = (director, n1, n2, n3) => {
  takeOver(director, n1, [n2, n3]);
  director.propose(n1);
  director.replicate(n1, [n2, n3], 2);
  const old = [...director.sentTo(n2)];
  director.propose(n1);
  director.replicate(n1, [n2], 8, director.nextCommit());
  director.deliver(...old);
  takeOver(director, n3, [n2]);
};

/** A candidate and its voter restart after the election, and another candidate asks both in the same term. */
export const secondVote: Plot = (director, n1, n2, n3) => {
  for (const candidate of [n1, n3]) campaign(director, candidate, [n2]);
  director.exchange([n1, n2], () => n1.isLeader);
  for (const voter of [n2, n1]) {
    director.act(voter, { kind: 'restart' });
    director.exchange([n3, voter], () => n3.isLeader);
  }
};

/** A leader restarts just after it has committed with one follower, and then votes for the other. */
export const crashAtCommit: Plot = (director, n1, n2, n3) => {
  takeOver(director, n1, [n2, n3]);
  director.propose(n1);
  // The leader's clock stands still, so that a write that waits for its next tick is not done.
  director.deliver(...director.take(n1, n2, 0));
  director.deliver(...director.take(n2, n1));
  director.deliver(...director.take(n1, n2, 0));
  director.act(n2, { kind: 'time', ticks: 1 });
  director.act(n1, { kind: 'restart' });
  takeOver(director, n3, [n1]);
};

/**
 * The leader hears nothing from a follower that keeps up, and the follower discards entries that it will be sent again.
 */
export const earlySnapshot: Plot = (director, n1, n2, n3) => {
  takeOver(director, n1, [n2, n3]);
  director.propose(n1, 3);
  director.replicate(n1, [n3]);
  director.deliver(...director.take(n1, n2));
  director.act(n2, { kind: 'time', ticks: 1 });
  director.act(n2, { kind: 'snapshot', lag: 0 });
};

/** The leader hears nothing from a follower that keeps up, and sends it a snapshot of less than it has applied. */
export const needlessSnapshot: Plot = (director, n1, n2, n3) => {
  takeOver(director, n1, [n2, n3]);
  director.propose(n1, 3);
  director.replicate(n1, [n3]);
  director.act(n1, { kind: 'snapshot', lag: 1 });
  director.replicate(n1, [n3]);
  director.deliver(...director.take(n1, n2));
};

/** A follower restarts just after it has restored a snapshot, and has told the leader so. */
export const crashAfterSnapshot: Plot = (director, n1, n2, n3) => {
  takeOver(director, n1, [n3]);
  director.act(n1, { kind: 'snapshot', lag: 0 });
  director.take(n1, n2);
  director.replicate(n1, [n2], 8, () => n2.applied > 0);
  director.deliver(...director.take(n2, n1));
  director.act(n2, { kind: 'restart' });
};

/** A snapshot reaches a follower after it has acknowledged entries beyond it, and the follower then votes. */
export const lateSnapshot: Plot = (director, n1, n2, n3) => {
  takeOver(director, n1, [n2, n3]);
  for (const follower of [n3, n2]) {
    director.propose(n1);
    director.runTimer(n1);
    director.deliver(...director.take(n1, follower));
  }
  director.deliver(...director.take(n3, n1));
  director.act(n1, { kind: 'time', ticks: 1 });
  director.act(n1, { kind: 'snapshot', lag: 0 });
  director.take(n1, n2);
  director.runTimer(n1);
  const late = director.take(n1, n2);
  director.deliver(...director.take(n2, n1));
  director.act(n1, { kind: 'time', ticks: 1 });
  director.deliver(...late);
  takeOver(director, n3, [n2]);
};

/** The same for a leader that pipelines its appends: it sends the snapshot because a heartbeat has overtaken them. */
export const overtakenAppends: Plot = (director, n1, n2, n3) => {
  takeOver(director, n1, [n2, n3]);
  director.propose(n1);
  const [first, slow] = [director.take(n1, n3), director.take(n1, n2)];
  director.propose(n1);
  slow.push(...director.take(n1, n2));
  director.deliver(...first);
  director.deliver(...director.take(n3, n1));
  director.act(n1, { kind: 'snapshot', lag: 0 });
  director.runTimer(n1);
  director.deliver(...director.take(n1, n2));
  director.deliver(...director.take(n2, n1));
  const late = director.take(n1, n2);
  director.deliver(...slow);
  director.deliver(...director.take(n2, n1));
  director.deliver(...late);
  takeOver(director, n3, [n2]);
};

/**
 * A follower has the last entry of a snapshot, and stale entries after it. A leader that backs up by a whole term sends
 * it that snapshot, and must not take the response for a match of the stale entries.
 */
export const snapshotBeforeStaleTail: Plot = (director, n1, n2, n3) => {
  takeOver(director, n1, [n2, n3]);
  director.propose(n1);
  const shared = `c${director.cluster.proposals}`;
  director.runTimer(n1);
  director.deliver(...director.take(n1, n2));
  director.propose(n1, 6);
  takeOver(director, n2, [n3]);
  // With pre-vote, a member that still leads would refuse its vote.
  director.act(n2, { kind: 'restart' });
  takeOver(director, n3, [n2]);
  const index = director.cluster.safety.committed.findIndex(({ command }) => command === shared) + 1;
  director.act(n3, { kind: 'snapshot', lag: Math.max(0, n3.applied - index) });
  // With these, the leader's log is the longer one, so it cannot tell that an acknowledgment is false.
  director.propose(n3, 6);
  director.replicate(n3, [n1], 8, director.nextCommit());
  takeOver(director, n2, [n1]);
};
