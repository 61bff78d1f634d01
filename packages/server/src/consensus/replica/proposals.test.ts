// The order in which a member submits its proposals, and which of them count as writes.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memberId, term, utf8 } from '@distrokv/base';
import { LogCommand } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { ProposalReader } from './proposal-codec.ts';
import { Proposals } from './proposals.ts';

test('a proposal does not overtake an earlier one that the former leader may have lost', () => {
  let current = term(1);
  const submitted: string[] = [];
  const proposals = new Proposals({
    origin: memberId(1n),
    session: 1,
    timeoutMs: 1000,
    now: () => 0,
    term: () => current,
    windowBytes: () => Infinity,
    propose(payloads) {
      for (const payload of payloads) submitted.push(`${new ProposalReader(payload).sequence} in term ${current}`);
      return { outcome: 'forwarded', term: current, leader: memberId(2n) };
    },
  });
  const put = (): void => {
    void proposals.add(new LogCommand({ kind: 'put', request: pb.PutRequest.create({ key: utf8('a') }) }));
    proposals.flush();
  };
  put();
  current = term(2);
  put();
  proposals.submitPending();
  proposals.termApplied(current);
  put();
  assert.deepEqual(submitted, ['1 in term 1', '1 in term 2', '2 in term 2', '3 in term 2']);
});

test("the write latency counts clients' writes, and not the member's own commands", () => {
  const proposals = new Proposals({
    origin: memberId(1n),
    session: 1,
    timeoutMs: 1000,
    now: () => 0,
    term: () => term(1),
    windowBytes: () => Infinity,
    propose: () => ({ outcome: 'forwarded', term: term(1), leader: memberId(2n) }),
  });
  const commands = [
    new LogCommand({ kind: 'member-attributes', request: pb.Member.create({ id: 1n, name: 'n1' }) }),
    new LogCommand({ kind: 'put', request: pb.PutRequest.create({ key: utf8('a') }) }),
  ];
  const counts = commands.map((command, i) => {
    void proposals.add(command);
    proposals.flush();
    proposals.settle(i + 1, [pb.PutResponse.create({})]);
    return proposals.latency.counts.reduce((sum, count) => sum + count, 0);
  });
  assert.deepEqual(counts, [0, 1]);
});
