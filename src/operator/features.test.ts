import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';

const root = join(import.meta.dirname, '../..');
const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const folders = readdirSync(join(root, 'src/operator/features'));

function sourceOf(folder: string): string {
  const at = join('src/operator', folder);
  const names = readdirSync(join(root, at)).filter((name) => /(?<!\.test)\.ts$/.test(name));
  return names.map((name) => read(join(at, name))).join('\n');
}

for (const folder of folders) {
  test(`ARCHITECTURE.md names the fields and conditions of ${folder}`, async () => {
    const row = read('ARCHITECTURE.md')
      .split('\n')
      .find((line) => line.startsWith(`| \`${folder}\``));
    const hasFields = existsSync(join(root, `src/operator/api/cluster/${folder}.ts`));
    const { spec } = hasFields
      ? (await import(`./api/cluster/${folder}.ts`))[`${folder}Fields`]
      : { spec: {} };
    const types = sourceOf(`features/${folder}`).matchAll(
      /\btype(?: = |: (?='\w+', (?:status|\.\.\.)))'([A-Z]\w+)'/g,
    );
    const names = [...Object.keys(spec), ...[...types].map(([, type]) => type)];
    // A feature may correct the conditions of the core and of earlier features.
    const others = [
      'Available',
      'Progressing',
      'Degraded',
      ...(folder === 'tls' ? [] : ['TLSReady']),
    ];
    const own = names.filter((name) => !others.includes(name ?? ''));
    assert.ok(row, 'it has no row');
    assert.deepEqual(
      own.filter((name) => !row.includes(`\`${name}\``)),
      [],
    );
  });
}
