/**
 * `npm run sim:operator -- [--minutes N | --seeds N] [--seed N] [--dense] [--shuffled] [--takeover]`
 *
 * The model has these limits:
 * - data is destroyed only while a copy exists (in memory, a quorum) (nothing could bring it
 *   back),
 * - a passing fault of a takeover comes only if a quorum is left (stops that are under way count,
 *   since no operator can recall them),
 * - no drain evicts a lone member in memory, or one beside an unnoticed dead node (no budget can
 *   prevent that; it counts that node's pod as ready),
 * - a drain may take the quorum of fewer than three voters (a stricter budget would block drains
 *   for ever),
 * - a pod is ready after a leap of the clock (kubelet probes every few seconds),
 * - a bad update needs a proven template, and the status is not lost during one (only the status
 *   has the template to go back to),
 * - a cluster is recreated without peer TLS only if its data has http peer URLs (it has no
 *   certificates),
 * - the peer port is closed to the operator only if TLS never changes (without a login, only that
 *   port shows that TLS settings keep members apart),
 * - `spec.replica` of a cluster in memory is not edited once its members stop for a restore or a
 *   seed (their data goes with them),
 * - a salvage takes one member's finding away, and stops no member (the model has no records),
 * - a person corrects the name of an unusable backup without advice (no command can know the right
 *   one).
 *
 * It also has only one term, and no node capacities or backup pods. A write lands at most 60 s
 * late, and a call to etcd 7 s. The allowances are in platform-actions.ts, truth.ts and facts.ts.
 * `--dense` gives a seed nearly all kinds of faults at once. `--shuffled` gives the operations on
 * single members a random urgency, and demands no end. `--takeover` runs only takeovers, and
 * `--replica` only replicas.
 */

import { parseArgs } from 'node:util';
import { systemRandom } from '../../../src/base/random.ts';
import { runSeed } from './run.ts';
import { runTakeover } from './takeover-run.ts';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string' },
    seeds: { type: 'string' },
    seed: { type: 'string' },
    dense: { type: 'boolean' },
    shuffled: { type: 'boolean' },
    replica: { type: 'boolean' },
    takeover: { type: 'boolean' },
  },
});
const first = Number(values.seed ?? systemRandom.below(2 ** 30));
const minutes = Number(values.minutes ?? ((values.seed ?? values.seeds) === undefined ? 1 : 0));
if (!Number.isInteger(first) || !(minutes >= 0))
  throw new Error('--seed and --minutes take numbers');
const options = {
  isDense: values.dense === true,
  isShuffled: values.shuffled === true,
  isReplica: values.replica === true,
};
const endMs = Date.now() + minutes * 60_000;
let [seed, failures] = [first, 0];
const excuses = new Map<string, number>();
console.log(`seeds from ${first}`);
do {
  try {
    const happened = [
      ...(values.takeover ? [] : await runSeed(seed, options)),
      ...(values.takeover === true || (seed % 10 === 0 && !values.replica)
        ? await runTakeover(seed)
        : []),
    ];
    for (const excuse of happened.filter((event) => event.startsWith('excused')))
      excuses.set(excuse, (excuses.get(excuse) ?? 0) + 1);
  } catch (error) {
    failures += 1;
    console.log(`${(error as Error).message}\n`);
  }
  seed += 1;
} while (Date.now() < endMs || seed < first + Number(values.seeds));
for (const [excuse, count] of excuses) console.log(`${count} ${excuse}`);
const excused = [...excuses.values()].reduce((sum, count) => sum + count, 0);
console.log(`${seed - first} seeds, ${failures} failed, ${excused} checks excused`);
process.exitCode = failures === 0 ? 0 : 1;
