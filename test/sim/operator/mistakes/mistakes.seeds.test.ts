/** The cases that have found a fault. `npm run sim:mistakes` runs all. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pasts } from './earlier-events.ts';
import { mistakesOf, runMistake } from './mistakes.ts';
import { firstPast, runProduction, withPast } from './production.ts';

const young = await runProduction();

/** By past: the mistake, and whether the administrator has to type a command. */
const cases: Readonly<Record<string, readonly (readonly [string, boolean])[]>> = {
  [firstPast]: [
    ['delete EtcdCluster main / running', false],
    ['delete every Secret / running', false],
    ['delete every Secret / stopped', true],
    ['delete the namespace / running', true],
    ['delete the namespace, and bind its volumes / stopped', true],
    ['delete the claims and pods, and bind the volumes / running', false],
    ['restore the claims once their pods are gone (today) / running', false],
    ['restore EtcdCluster main (without TLS) / running', false],
    ['revert everything (without TLS) / running', false],
    ['revert every Secret (before a leak) / running', false],
    ['lose every volume / running', true],
    ['delete the namespace, and lose its volumes / running', true],
  ],
  'a restore in place': [
    ['delete the namespace / running', true],
    ['delete the claims and pods, and bind the volumes / running', false],
  ],
  'a recreation by GitOps': [['revert every Secret (earlier) / running', false]],
  'a drill with the same prefix': [['delete the namespace, and lose its volumes / running', true]],
  'a takeover': [['delete the namespace / running', true]],
};

for (const [past, rows] of Object.entries(cases)) {
  const live = pasts[past];
  const production = live ? await withPast(young, past, live) : young;
  const mistakes = mistakesOf(production);
  for (const [row, needsCommand] of rows) {
    const name = `after ${past}: ${row}`;
    test(`${name}: it recovers ${needsCommand ? 'with a command' : 'by itself'}`, async () => {
      const mistake = mistakes.find((known) => known.name === name) ?? assert.fail('no such case');
      assert.equal(await runMistake(production, mistake), needsCommand);
    });
  }
}
