import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MemberStatus } from '@distrokv/pictures';
import { createColors } from '../output/colors.ts';
import { type ClusterView, renderScreen } from './screen.ts';

function member(name: string, role: MemberStatus['role'], lag: number, overrides: Partial<MemberStatus> = {}): MemberStatus {
  const log = { last: 100 - lag, onDisk: 98 - lag, commit: 97 - lag, applied: 95 - lag };
  const host = `10.0.0.1${name.slice(1, 2)}`;
  const identity = { id: name, name, host, peerAddress: `${host}:2380`, clientUrls: [] };
  return {
    ...identity,
    isVoter: true,
    isNew: false,
    role,
    heardMsAgo: 0,
    log,
    diskMs: 1.1,
    ...overrides,
  };
}

function sampleView(): ClusterView {
  const members = [
    member('n2\x1b[2J', 'follower', 50, { heardMsAgo: 41_000 }),
    member('n1', 'leader', 0),
    member('n3', 'follower', 1, { delayMs: 0.64 }),
  ];
  const samples = [100, 400, 800].map((writes, i) => ({
    kind: 'sample' as const,
    atMs: i,
    writes,
    reads: 0,
    bytes: 0,
    revision: 0,
    answered: 0,
  }));
  const history = { kind: 'past', from: 'n1', samples, leaders: [] } as const;
  return { history, samples, status: { kind: 'pulse', atMs: 0, term: 1, members } };
}

const plain = createColors(false);

test('the screen shows the same summary and rows as the dashboard', () => {
  const lines = renderScreen(sampleView(), plain);
  assert.deepEqual(
    lines.map((line) => line.trimEnd()),
    [
      'n1 is the leader. n2\ufffd[2J is unreachable.',
      'Writes continue, but the cluster cannot tolerate another failure.',
      '  1. Check that n2\ufffd[2J is running on 10.0.0.12 and that n1 can reach 10.0.0.12:2380.',
      '  2. If it is running, "distrokv status --cluster" names its problem.',
      '  3. If its disk is lost, restart the member with --initial-cluster-state existing --rejoin. Never restore a stale copy of its data directory.',
      '',
      '  ◉ n1           leader   ▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁██▄▯▯    leader  disk 1.1 ms',
      '  ✕ n2\ufffd[2J       silent   ······························      41 s  unreachable',
      '  ○ n3           follower ▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁██▄▯▯·    0.6 ms  disk 1.1 ms',
      '                         ▯ proposed  ▄ on disk  █ committed  ▁ applied',
      '',
      '  writes                                            ▂▅█  800 /s',
      '  reads                                             ▁▁▁  0 /s',
      '  write latency',
    ],
  );
});

test('no line is wider than the terminal', () => {
  for (const columns of [80, 79, 60, 59, 47]) {
    const lines = renderScreen(sampleView(), plain, columns);
    assert.deepEqual(
      lines.filter((line) => line.trimEnd().length > columns),
      [],
      `${columns} columns`,
    );
  }
  const narrow = renderScreen(sampleView(), plain, 50);
  assert.deepEqual(narrow.slice(3, 5), [
    '  1. Check that n2\ufffd[2J is running on 10.0.0.12 and',
    '     that n1 can reach 10.0.0.12:2380.',
  ]);
  const [long] = renderScreen(
    { ...sampleView(), status: { kind: 'pulse', atMs: 0, term: 1, members: [member('10.0.0.12:2380', 'leader', 0)] } },
    plain,
  ).slice(3);
  assert.match(long ?? '', /^ {2}◉ 10\.0\.0\.12:2… leader /);
  assert.ok(narrow.includes('  ○ n3           follower ▁▁▁▁▁▁▁▁██▄▯▯·    0.6 ms  '));
});
