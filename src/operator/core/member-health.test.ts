import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ExitReason } from '../../base/reports/exit-reason.ts';
import { exitReasonOf } from './member-health.ts';

const failed = 'Error (exit code 1)';
const line = (error: string, code?: string): string =>
  `${JSON.stringify({ level: 'error', error, 'exit-reason': code, msg: 'failed to start' })}\n`;

const rows: readonly (readonly [string, output: string, end: string, ExitReason])[] = [
  ['a code without any known phrase', line('in other words', 'NoData'), failed, 'NoData'],
  ['a code beside another phrase', line('MDB_CORRUPTED', 'NoPeer'), failed, 'NoPeer'],
  ['a phrase in an earlier line', line('MDB_CORRUPTED') + line('x', 'Other'), failed, 'Other'],
  ['a code of a later release', line('MDB_CORRUPTED', 'Later'), failed, 'Other'],
  ['a line whose start is cut off', line('x', 'DamagedData').slice(20), failed, 'DamagedData'],
  ['a code inside quoted text', line('"exit-reason":"NoData"'), failed, 'Other'],
  ['a phrase of an old image', line('MDB_CORRUPTED'), failed, 'DamagedData'],
  ['a phrase of an old process of up', line('MDB_CORRUPTED'), 'exit code 1', 'DamagedData'],
  ['a phrase before a kill', line('MDB_CORRUPTED'), 'OOMKilled (exit code 137)', 'Other'],
];

for (const [name, lastOutput, lastEnd, reason] of rows) {
  test(`${name} is read as ${reason}`, () => {
    assert.equal(exitReasonOf({ lastOutput, lastEnd }), reason);
  });
}
