/** A short `make differential` with fixed seeds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { missingPeers } from '../../support/processes/peers.ts';
import { testSeed } from '../../support/seed.ts';
import { Campaign, type CampaignOptions, runAlone } from '../differential/campaign.ts';
import { generate, settingOf } from '../differential/generate.ts';
import { type Operation, symbol, toText } from '../differential/operation.ts';
import { reportOf } from '../differential/report.ts';

const skip = missingPeers('etcd');
const seed = testSeed(20261126);
const operations = 2_000;
// The number of tries is the real bound, so that timing cannot decide the result.
const budget = { tries: 120, milliseconds: 600_000 };
const base: CampaignOptions = { seed, operations, pairs: 2, findingsMax: 1, budget };

test(`${operations} operations are answered alike (SEED=${seed})`, { skip }, async () => {
  const campaign = new Campaign(base);
  await campaign.run();
  assert.deepEqual(
    campaign.findings.map((finding) => reportOf(seed, finding)),
    [],
  );
});

test('a compaction waits for a silent watch beside a compacted one', { skip }, async () => {
  const call = (name: string, request: object): Operation => {
    return { kind: 'call', path: `/etcdserverpb.KV/${name}`, request, way: 'grpc' };
  };
  const watch = (stream: number, startRevision: number): Operation => {
    const createRequest = { key: Uint8Array.of(2), startRevision };
    return { kind: 'watch', stream, requests: [{ createRequest }], way: 'grpc' };
  };
  const put = call('Put', { key: Uint8Array.of(1) });
  const compact = call('Compact', { revision: symbol<number>({ $: 'now', plus: -1 }) });
  // The last watch is answered in the round of etcd that would also cancel the silent one.
  const program = [put, put, put, compact, watch(1, 1), watch(1, 3), compact, watch(2, 1)];
  assert.equal(await runAlone(settingOf(0), program, { ...budget, tries: 0 }), 'equal');
});

test('the HTTP chunks of a watch end where etcd’s do', { skip }, async () => {
  const createRequest = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), prevKv: true };
  const watch: Operation = { kind: 'watch', stream: 5, requests: [{ createRequest }], way: 'json' };
  const puts = [1, 3_000, 60_000, 1_000_000].map((size): Operation => {
    const request = { key: Uint8Array.of(1), value: new Uint8Array(size) };
    return { kind: 'call', path: '/etcdserverpb.KV/Put', request, way: 'grpc' };
  });
  const result = await runAlone(settingOf(0), [watch, ...puts], { ...budget, tries: 0 });
  // The result holds the program, and assert's diff of its large values would take gigabytes.
  if (result !== 'equal') assert.fail(result?.difference.what ?? 'they differ');
});

test('the same seed gives the same programs', () => {
  for (const group of [0, 1, 3, 4]) {
    const [first, again] = [generate(seed, group, 2), generate(seed, group, 2)].map(toText);
    assert.equal(first, again, settingOf(group).name);
    assert.notEqual(first, toText(generate(seed + 1, group, 2)));
  }
});
