import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parsePrefixQuotas } from './prefix-quota-file.ts';

const parse = (text: string) => parsePrefixQuotas(Buffer.from(text));
const listed = (...quotas: unknown[]): string => JSON.stringify({ quotas });

test('YAML and JSON give the same quotas, however an editor has saved them', () => {
  const yaml = `quotas: # tenants
  - { prefix: /é/, size: 0.5Mi }
  - prefix: 007
    size: 1000
    mode: Warn
`;
  const json = listed({ prefix: '/é/', size: '512Ki' }, { prefix: '007', size: 1e3, mode: 'Warn' });
  for (const text of [yaml, json, `${yaml}---\n`]) {
    const saved = `\ufeff${text.replaceAll('\n', '\r\n')}`;
    for (const bytes of [Buffer.from(text), Buffer.from(saved), Buffer.from(saved, 'utf16le')]) {
      assert.deepEqual(parsePrefixQuotas(bytes), [
        { prefix: '/é/', sizeBytes: 2 ** 19, mode: 'Enforce' },
        { prefix: '007', sizeBytes: 1_000, mode: 'Warn' },
      ]);
    }
  }
});

test('an empty list means no quotas, also if its entries are commented out', () => {
  for (const text of ['quotas: []', listed(), 'quotas:\n# - { prefix: a, size: 1 }\n']) {
    assert.deepEqual(parse(text), []);
  }
});

test('neighbors that share their first bytes are not nested, and 1,000 prefixes are allowed', () => {
  const quotas = Array.from({ length: 1_000 }, (_, i) => ({ prefix: `/t${i}/`, size: 1 }));
  assert.equal(parse(listed(...quotas)).length, 1_000);
  assert.throws(() => parse(listed(...quotas, { prefix: 'u', size: 1 })), /has 1001 entries/);
});

test('a mistake is refused with its place and its cause', () => {
  const sized = (...prefixes: string[]) =>
    listed(...prefixes.map((prefix) => ({ prefix, size: 1 })));
  for (const [text, message] of [
    ['', /quotas is missing/],
    ['- { prefix: a, size: 1 }', /the file must be a mapping with quotas/],
    ['spec: { quotas: [] }', /the file has the unknown field "spec"/],
    ['quotas: []\n---\nquotas: []', /more than one YAML document/],
    ['quotas: { prefix: a, size: 1 }', /quotas must be a list/],
    ['quotas: [', /at line 1/],
    ['quotas:\n- prefix: a\n  size: 1\n  prefix: b', /keys must be unique at line 4/],
    ['quotas: [{ prefix: a }]', /quotas\[0\] needs a prefix and a size/],
    ['quotas: [{ prefix: a, size: 1, mod: Warn }]', /quotas\[0\] has the unknown field "mod"/],
    ['quotas: [{ prefix: a, size: 1, mode: warn }]', /quotas\[0\].mode must be Enforce or Warn/],
    ['quotas: [{ prefix: a, size: 200MB }]', /quotas\[0\].size is not a Kubernetes quantity/],
    ['quotas: [{ prefix: a, size: -1 }]', /quotas\[0\].size is not a Kubernetes quantity/],
    ['quotas: [{ prefix: a, size: 200m }]', /quotas\[0\].size must be from 1 byte/],
    [sized('a', ''), /quotas\[1\].prefix must not be empty/],
    [sized('é'.repeat(129)), /quotas\[0\].prefix is longer than 256 bytes/],
    [sized('\ud800'), /quotas\[0\].prefix is not valid Unicode/],
    [sized('/a/', '/b/', '/a/'), /quotas\[2\].prefix repeats "\/a\/"/],
    [sized('/a/b/', '/b/', '/a'), /quotas\[0\].prefix "\/a\/b\/" lies inside "\/a"/],
  ] as const) {
    assert.throws(() => parse(text), message, text);
  }
});
