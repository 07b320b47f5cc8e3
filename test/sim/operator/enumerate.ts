/** `npm run sim:pairs -- [TEXT]` runs the cases of pairs.ts whose names have TEXT; see TRACE too. */

import { nameOfPair, pairsOf, runPair, stories } from './pairs.ts';
import { replicaPairsOf, replicaStories, runReplicaPair } from './replica-pairs.ts';
import { runTakeoverPair, takeoverPairsOf, takeoverStories } from './takeover-pairs.ts';

const [text = ''] = process.argv.slice(2);
const counts = { passed: 0, failed: 0, impossible: 0 };
const all = Object.keys({ ...stories, ...takeoverStories, ...replicaStories });
const named = all.filter((story) => text.startsWith(`${story} /`));
for (const story of named.length > 0 ? named : all) {
  const [list, run] =
    story in stories
      ? [pairsOf, runPair]
      : story in replicaStories
        ? [replicaPairsOf, runReplicaPair]
        : [takeoverPairsOf, runTakeoverPair];
  for (const pair of (await list(story)).filter((one) => nameOfPair(one).includes(text))) {
    try {
      counts[(await run(pair)).hasMet ? 'passed' : 'impossible'] += 1;
    } catch (error) {
      counts.failed += 1;
      console.log(`${(error as Error).message}\n`);
    }
  }
}
console.log(`${counts.impossible} events could not happen at their point`);
console.log(`${counts.passed} passed, ${counts.failed} failed`);
process.exitCode = counts.failed === 0 && counts.passed > 0 ? 0 : 1;
