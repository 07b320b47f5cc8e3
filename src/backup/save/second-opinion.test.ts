import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MemberView } from '../../command-support/cluster/cluster-view.ts';
import type { Source } from '../source/source.ts';
import { OutvotedError, secondOpinion } from './second-opinion.ts';

/** What a member answers, where it differs from m0's hash 7 of five keys at revision 50. */
type Fake = {
  readonly hash?: number;
  readonly compactRevision?: number;
  readonly hashRevision?: number;
  readonly keys?: number;
  readonly refuses?: true;
  readonly hangs?: true;
  readonly memberId?: bigint;
  readonly storeKind?: string;
};

function setUp(fakes: readonly Fake[]) {
  const members = fakes.map((_, at) => {
    return { id: BigInt(at), name: `m${at}`, endpoint: `${at}`, isLearner: false } as MemberView;
  });
  const asked: { at: number; revision: number; deadline: number }[] = [];
  const connect = async ([endpoint]: readonly string[]) => {
    const at = Number(endpoint);
    const {
      keys = 5,
      memberId = BigInt(at),
      refuses,
      hangs,
      storeKind = 'original',
      ...fake
    } = fakes[at] ?? {};
    const call = async ({ path }: { path: string }, { revision = 0 }, deadline: number) => {
      if (path.endsWith('Range')) return { count: keys };
      if (path.endsWith('Origin')) return { header: { memberId }, storeKind };
      asked.push({ at, revision, deadline });
      if (refuses) throw new Error('it lags, is down or has compacted the revision');
      if (hangs) await new Promise(() => {});
      const header = { memberId, clusterId: 1n };
      return { header, hash: 7, compactRevision: 10, hashRevision: 50, ...fake };
    };
    return { call, close: () => {} };
  };
  const said: string[] = [];
  const stopping = new AbortController();
  const { keys = 5, compactRevision = 10, memberId = 0n } = fakes[0] ?? {};
  const opinion = secondOpinion(
    {
      source: { session: { connect }, answerMs: 0 } as unknown as Source,
      view: { clusterId: 1n, members },
      member: members[0] as MemberView,
      candidates: members,
      stop: stopping.signal,
      say: (line) => void said.push(line),
    },
    { figures: { revision: 50, hash: 7, compactRevision, keys }, memberId, tookMs: 600_000 },
  );
  return { opinion, asked, said, stopping };
}

const bad = { hash: 8 };
const silent = { refuses: true } as const;
const emptied = { keys: 0 };

for (const [name, fakes, comparedWith] of [
  ['three equal members', [{}, {}, {}], 'm1'],
  ['one member', [{}], undefined],
  ['a member that gives no hash', [{}, silent, {}], 'm2'],
  ['no member that gives a hash', [{}, silent, silent], undefined],
  ['a member that has compacted further', [{}, { ...bad, compactRevision: 20 }], undefined],
  ['a member at another revision', [{}, { ...bad, hashRevision: 51 }], undefined],
  ['a member before etcd 3.6', [{}, { hashRevision: 0 }], 'm1'],
  ["Go etcd's hash of an emptied store", [emptied, { ...bad, ...emptied }, emptied], 'm2'],
  ['an address that leads to the first member', [{}, { memberId: 0n }], undefined],
  ["a first hash that was the second member's", [{ memberId: 1n }, {}], undefined],
] as const) {
  test(`a backup is quiet with ${name}`, async () => {
    const { opinion, said } = setUp(fakes);
    assert.deepEqual(await opinion, comparedWith ? { comparison: 'equal', comparedWith } : {});
    assert.deepEqual(said, []);
  });
}

test('only one other member hashes if it agrees, and it gets more time than the first took', async () => {
  const beganMs = Date.now();
  const { opinion, asked } = setUp([{}, {}, {}]);
  await opinion;
  assert.deepEqual(
    asked.map(({ at, revision }) => [at, revision]),
    [[1, 50]],
  );
  assert.ok((asked[0]?.deadline ?? 0) >= beganMs + 1_800_000);
});

test('a compacted revision is not asked for by its number', async () => {
  const { opinion, asked } = setUp([{ compactRevision: 50 }, { compactRevision: 50 }]);
  assert.equal((await opinion).comparison, 'equal');
  assert.equal(asked[0]?.revision, 0);
});

test('a member that differs from a majority is outvoted, also one that has lost all keys', async () => {
  for (const first of [{}, emptied]) {
    await assert.rejects(setUp([first, bad, bad]).opinion, (error) => {
      assert.ok(error instanceof OutvotedError);
      assert.deepEqual(
        error.majority.map(({ name }) => name),
        ['m1', 'm2'],
      );
      return true;
    });
  }
});

test('a damaged second member is named, and the backup counts as equal to the majority', async () => {
  const { opinion, said } = setUp([{}, bad, {}]);
  assert.deepEqual(await opinion, { comparison: 'equal', comparedWith: 'm2' });
  assert.match(said.join(), /Replace m1$/);
});

test('a difference that no majority decides is recorded, with a warning', async () => {
  for (const fakes of [
    [{}, bad],
    [{}, bad, silent],
    [{}, bad, silent, silent, {}],
  ]) {
    const { opinion, said } = setUp(fakes);
    assert.deepEqual(await opinion, { comparison: 'different', comparedWith: 'm1' });
    assert.match(said.join(), /may be damaged/);
  }
});

test('a copy makes no majority, for or against the backup', async () => {
  const copy = { storeKind: 'copy' };
  for (const [fakes, comparedWith] of [
    [[{}, bad, { ...bad, ...copy }], 'm1, m2'],
    [[{}, bad, copy], 'm1'],
    [[copy, bad, {}], 'm1'],
  ] as const) {
    const { opinion, said } = setUp(fakes);
    assert.deepEqual(await opinion, { comparison: 'different', comparedWith });
    assert.doesNotMatch(said.join(), /Replace/);
  }
});

test('a majority decides where no member can tell whether it is a copy', async () => {
  const old = { storeKind: '' };
  const { opinion } = setUp([old, { ...old, ...bad }, { ...old, ...bad }]);
  await assert.rejects(opinion, OutvotedError);
});

test('a save that is stopped does not wait for a hash', async () => {
  const { opinion, asked, stopping } = setUp([{}, { hangs: true }, {}]);
  await new Promise(setImmediate);
  stopping.abort();
  assert.deepEqual([await opinion, asked.length], [{}, 1]);
});
