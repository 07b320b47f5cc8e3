import assert from 'node:assert/strict';
import { test } from 'node:test';
import { consoleLog, jsonLog } from '../log.ts';
import { printable, printableLines } from './printable.ts';

const nasty = 'a\u001b[2Jb\u009b31mc\u007fd\u202ee';

test('terminal control characters are escaped', () => {
  assert.equal(printable(nasty), 'a\\u001b[2Jb\\u009b31mc\\u007fd\\u202ee');
  assert.equal(printable('one\r\ntwo\tthree'), 'one\\r\\ntwo\\tthree');
  assert.equal(printable('Größe 8 → 9 €'), 'Größe 8 → 9 €');
});

test('multi-line text keeps line breaks but no other control characters', () => {
  assert.equal(printableLines('one\n  two\r\u001b[1A'), 'one\n  two\\r\\u001b[1A');
});

for (const [name, make] of [
  ['JSON', jsonLog],
  ['console', consoleLog],
] as const) {
  test(`a line of the ${name} log is one line without control characters`, () => {
    const lines: string[] = [];
    const log = make('info', { write: (line) => void lines.push(line) });
    log.info(`said ${nasty}\nlevel=error`, { text: nasty });
    assert.equal(lines.length, 1);
    const text = (lines[0] ?? '').replace(/\n$/, '').replaceAll('\t', ' ');
    assert.doesNotMatch(text, /[\p{Cc}\u202e]/u);
    if (name === 'JSON') assert.equal(JSON.parse(lines[0] ?? '').text, nasty);
  });
}
