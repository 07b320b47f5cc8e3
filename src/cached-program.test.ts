import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { crc32 } from 'node:zlib';
import { loadProgram, savingRuns } from './cached-program.ts';

/** V8 reuses what this process has compiled, so each program has a source of its own. */
function newProgram(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'cached-program-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'program.cjs');
  const source = `module.exports = () => [require('node:path').sep, urlOfBundle]; // ${folder}`;
  writeFileSync(path, source);
  const url = pathToFileURL(path).href;
  const run = (cachePath: string | undefined): void => {
    const program = loadProgram(url, cachePath);
    assert.deepEqual((program.exports as () => unknown)(), ['/', url]);
    program.saveCache();
  };
  return { folder, cachePath: join(folder, 'cache'), run };
}

test('the first runs of a program write its cache, and later ones leave it', (t) => {
  const { folder, cachePath, run } = newProgram(t);
  for (let runs = 1; runs <= savingRuns + 2; runs++) {
    run(cachePath);
    assert.equal(readFileSync(cachePath).at(-1), Math.min(runs, savingRuns));
  }
  assert.deepEqual(readdirSync(folder).sort(), ['cache', 'program.cjs']);
});

test('a cache that V8 refuses is written anew', (t) => {
  const { cachePath, run } = newProgram(t);
  const file = Buffer.alloc(100, savingRuns);
  file.writeUInt32LE(crc32(file.subarray(8)));
  writeFileSync(cachePath, file);
  run(cachePath);
  assert.equal(readFileSync(cachePath).at(-1), 1);
});

for (const [what, damage] of [
  ['a changed bit', (file) => file.with(file.length - 9, (file.at(-9) ?? 0) ^ 1)],
  ['a zeroed block', (file) => file.fill(0, file.length >> 1, file.length - 1)],
  ['a lost end', (file) => file.subarray(0, file.length >> 1)],
  ['no bytes', (file) => file.subarray(0, 0)],
] as const satisfies readonly [string, (file: Uint8Array) => Uint8Array][]) {
  test(`a cache with ${what} is written anew`, (t) => {
    const { cachePath, run } = newProgram(t);
    for (let runs = 0; runs < savingRuns; runs++) run(cachePath);
    writeFileSync(cachePath, damage(readFileSync(cachePath)));
    run(cachePath);
    assert.equal(readFileSync(cachePath).at(-1), 1);
  });
}

test('a program runs without a cache, and where none can be written', (t) => {
  const { folder, run } = newProgram(t);
  run(undefined);
  run(join(folder, 'missing', 'cache'));
  assert.deepEqual(readdirSync(folder), ['program.cjs']);
});

test('the file that another process is writing is left alone', (t) => {
  const { cachePath, run } = newProgram(t);
  writeFileSync(`${cachePath}.${process.pid}`, 'half');
  run(cachePath);
  assert.equal(readFileSync(`${cachePath}.${process.pid}`, 'utf8'), 'half');
  assert.ok(!existsSync(cachePath));
});
