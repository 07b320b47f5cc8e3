import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FlagValues } from '../../command-line/flag-values.ts';
import { keepFlags, maybeKeep } from '../history/retention.ts';
import { wantedFlags, wantedOf } from './wanted-flags.ts';

function given(values: Readonly<Record<string, string>>): FlagValues {
  const known = [...wantedFlags, ...keepFlags];
  const flags = new FlagValues(known);
  for (const flag of known) {
    const value = values[flag.name];
    if (value !== undefined) assert.equal(flags.set(flag, value), undefined);
  }
  return flags;
}

test('an empty value is refused, never passed over', () => {
  for (const name of ['to-time', 'cluster-id', 'history']) {
    for (const text of ['', ' ']) {
      assert.throws(() => wantedOf(given({ [name]: text }), undefined), new RegExp(`--${name} `));
    }
  }
  assert.throws(() => maybeKeep(given({ 'keep-within': '' })), /--keep-within "" is not an age/);
});

test('a time is taken as people write it, but only with a zone and a real date', () => {
  const timeOf = (text: string) => wantedOf(given({ 'to-time': text }), undefined).point;
  const noon = { kind: 'time', atMs: Date.UTC(2026, 11, 23, 13) };
  const zones = ['T13:00:00Z', 't13:00z', ' 14:00:00+01:00', ' 08:00:00 -0500', ' 13:00:00,0 UTC'];
  const wholeHours = [' 14:00:00+01', ' 08:00:00.000 -05', 'T13:00+00'];
  for (const rest of [...zones, ...wholeHours, 'T18:30:00+0530'])
    assert.deepEqual(timeOf(`2026-12-23${rest}`), noon, rest);
  for (const text of [
    '2026-12-23T13:00:00',
    '2026-11-31T13:00:00Z',
    '2026-12-23',
    '2026-12-23 13:00+1',
    '2026-12-23 13:00+01:',
    '2026-12-23 13:00+25',
    'yesterday',
  ]) {
    assert.throws(() => timeOf(text), /is not a time/, text);
  }
});

test('a destination means all that it has, and a name means that snapshot', () => {
  const kindOf = (flags: Record<string, string>, name?: string) =>
    wantedOf(given(flags), name).point.kind;
  assert.deepEqual([kindOf({}), kindOf({ history: '0001aaaa' })], ['latest', 'latest']);
  assert.deepEqual([kindOf({}, 'b'), kindOf({ latest: 'false' })], ['snapshot', 'snapshot']);
});
