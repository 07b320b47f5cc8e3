import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ExitReason } from '../../base/reports/exit-reason.ts';
import { exitReasonOf } from './pod-state.ts';

const line = (error: string, code?: string): string =>
  `${JSON.stringify({ level: 'error', error, 'exit-reason': code, msg: 'failed to start' })}\n`;

const rows: readonly (readonly [string, output: string, ExitReason])[] = [
  ['a code without any known phrase', line('in other words', 'NoData'), 'NoData'],
  ['a code beside another phrase', line('MDB_CORRUPTED', 'NoPeer'), 'NoPeer'],
  ['a phrase in an earlier line', line('MDB_CORRUPTED') + line('x', 'Other'), 'Other'],
  ['a code of a later release', line('MDB_CORRUPTED', 'Later'), 'Other'],
  ['a line whose start is cut off', line('x', 'DamagedData').slice(20), 'DamagedData'],
  ['a code inside quoted text', line('"exit-reason":"NoData"'), 'Other'],
  ['a phrase without a code', line('MDB_CORRUPTED'), 'Other'],
];

for (const [name, lastOutput, reason] of rows) {
  test(`${name} is read as ${reason}`, () => {
    assert.equal(exitReasonOf({ lastOutput }), reason);
  });
}
