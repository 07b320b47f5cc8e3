/**
 * `npm run sim:mistakes -- [--all] [PATTERN]` runs the cases whose names match; see TRACE too. The
 * name of a case begins with its past: `after a restore in place: delete the namespace / running`.
 *
 * After an earlier event, only `--all` deletes pairs, and single objects that hold no data.
 */

import { pasts } from './earlier-events.ts';
import { mistakesOf, runMistake } from './mistakes.ts';
import { runProduction, withPast } from './production.ts';

const words = process.argv.slice(2);
const pattern = new RegExp(words.find((word) => word !== '--all') ?? '');
const young = await runProduction();
const counts = { passed: 0, failed: 0, helped: 0 };
for (const past of [undefined, ...Object.entries(pasts)]) {
  // A pattern that begins with another past spares living through this one.
  const named = /^\^?(after [^:|]+):/.exec(pattern.source)?.[1];
  if (named !== undefined && named !== `after ${past?.[0] ?? young.past}`) continue;
  const production = past ? await withPast(young, ...past) : young;
  const mistakes = mistakesOf(production, words.includes('--all')).filter(({ name }) =>
    pattern.test(name),
  );
  console.log(
    `after ${production.past}: ${production.today.length} objects, ${mistakes.length} cases`,
  );
  for (const mistake of mistakes) {
    try {
      if (await runMistake(production, mistake)) counts.helped += 1;
      counts.passed += 1;
    } catch (error) {
      counts.failed += 1;
      console.log(`${(error as Error).message}\n`);
    }
  }
}
console.log(`${counts.helped} needed a command from the status`);
console.log(`${counts.passed} passed, ${counts.failed} failed`);
process.exitCode = counts.failed === 0 && counts.passed > 0 ? 0 : 1;
