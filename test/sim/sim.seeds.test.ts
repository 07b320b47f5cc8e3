import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { rounds } from '../support/rounds.ts';
import { testSeed } from '../support/seed.ts';
import { damageKinds } from './damage.ts';
import { faultKinds } from './plan.ts';
import { sim } from './sim-process.ts';

const rare = [
  'slow-link',
  'snapshot loaded',
  'snapshot refused or broken off',
  'snapshot of a client',
  'end during a load',
  'end between slices',
  'snapshot between slices',
  'end by a failed disk',
  'compacted watch',
  'defragmentation',
  'members compared',
  'member added',
  'member removed',
  'users switched on',
  'leader forgotten',
  'drain',
  'proposal repeated',
  'scan across a compaction',
  'scan across a snapshot',
  'counters after a compaction',
  'counters after a snapshot',
  'write refused by a prefix quota',
];

const afterDamage = [
  'damage to a running member',
  'damage to a stopped member',
  'call failed by damage',
  'hand-over of a damaged leader',
  'end by damaged data',
  'damaged member replaced',
  'damage repaired',
];

describe('whole members under one seed', { concurrency: 2 }, () => {
  const seeds = rounds(100);
  const first = testSeed() % 10 ** 8;
  for (const from of [first, first + seeds]) {
    test(`${seeds} seeds from ${from} keep every promise, and reach what is rare`, async () => {
      const { code, said } = await sim('--from', from, '--seeds', seeds);
      assert.equal(code, 0, said);
      for (const what of [...faultKinds, ...rare]) assert.ok(said.includes(`\t${what}\n`), what);
    });
  }

  // These seeds are fixed, because so few fresh ones could miss a kind of damage.
  test('seeds with damage keep every promise, and reach every kind and its repair', async () => {
    const { code, said } = await sim('--damage', '--from', 1, '--seeds', rounds(30));
    assert.equal(code, 0, said);
    for (const what of [...damageKinds, ...afterDamage]) {
      assert.ok(said.includes(`\t${what}\n`), what);
    }
  });

  test('a member that finds damage before it opens its ports is replaced', async () => {
    const { code, said } = await sim('--from', 7_400_108, '--seeds', 1);
    assert.equal(code, 0, said);
    assert.ok(said.includes('\tdamaged member replaced\n'), said);
  });

  test('the simulation finds a lookup that verifies no checksum', async () => {
    const { code, said } = await sim('--damage', '--from', 12, '--without', 'verified-reads');
    assert.equal(code, 1, said);
    assert.match(said, /and the log gives|counts .* and a scan/);
  });

  // Each search begins at the first seed that is known to find the fault, which saves time.
  for (const [repair, from, symptom] of [
    ['complete-compaction', 26, /brings back|exports of .* differ|has not finished its compaction/],
    ['early-acknowledgement', 44, /gets snapshot after snapshot|has not caught up/],
    ['whole-entries', 21, /read of .* and the log gives|keys off/],
    ['proposal-terms', 5, /repeats a request/],
    ['read-quorum', 24, /read of .* \(newest\) .* outside of/],
    ['read-commit', 12, /beyond the last index/],
    ['counted-compaction', 4, /counts .* and a scan/],
    ['counted-slices', 64, /counts .* and a scan/],
    ['suspicion-timeout', 255, /a needless election/],
    ['best-candidate', 7, /no write within|split the vote/],
  ] as const) {
    test(`the simulation finds the fault that comes back without ${repair}`, async () => {
      const only = ['suspicion-timeout', 'best-candidate'].includes(repair) ? ['--failover'] : [];
      const { code, said } = await sim(...only, '--from', from, '--without', repair);
      assert.equal(code, 1, said);
      assert.match(said, symptom);
    });
  }
});

describe('backups under one seed', { concurrency: 2 }, () => {
  const seeds = rounds(30);
  const first = testSeed() % 10 ** 8;
  test(`${seeds} seeds from ${first} restore what was asked for, or refuse`, async () => {
    const { code, said } = await sim('--backups', '--from', first, '--seeds', seeds);
    assert.equal(code, 0, said);
    const outcomes = ['latest', 'revision', 'time'].flatMap((kind) => [
      `${kind} restored`,
      `${kind} refused`,
    ]);
    for (const what of [
      ...outcomes,
      'verify passes',
      'merge',
      'a history with a parent',
      'users of a streamed revision',
    ]) {
      assert.ok(said.includes(`\t${what}\n`), what);
    }
  });

  for (const [repair, from, symptom] of [
    ['early-users', 1, /was written under|has the users/],
    [
      'origins',
      4,
      /revision \d+ was|users were never|was taken before|verify passes, but|restores, but verify/,
    ],
    ['ended-leases', 1, /has lost its lease/],
    ['ambiguity', 1, /was taken before/],
  ] as const) {
    test(`the model finds the fault that comes back without ${repair}`, async () => {
      const { code, said } = await sim('--backups', '--from', from, '--without', repair);
      assert.equal(code, 1, said);
      assert.match(said, symptom);
    });
  }
});
