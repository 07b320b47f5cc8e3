import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { flagsByName } from '../src/etcd/config/settings.ts';
import { flagsPage, flagsPagePath } from './gen-flags.ts';

test("the reference lists every flag of the server's table (npm run gen)", () => {
  const page = readFileSync(flagsPagePath, 'utf8');
  assert.equal(page, flagsPage());
  assert.deepEqual(new Set(page.match(/(?<=^- `--)[\w-]+(?=`:)/gm)), new Set(flagsByName.keys()));
  assert.match(page, /^- `--election-timeout`: integer, default `1000`\.\n {2}Milliseconds/m);
  assert.match(page, /^- `--max-snapshots`.*\n {2}\*\*Accepted, but has no effect/m);
});
