import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { EtcdClusterStatus, MemberStatus } from '../api/etcd-cluster.ts';
import { createDisplay, renderTable } from './display.ts';

function member(name: string, changes: Partial<MemberStatus> = {}): MemberStatus {
  const base = {
    name,
    role: 'follower',
    isHealthy: true,
    phase: 'Ready',
    revision: 5,
    raftTerm: 2,
  };
  return { ...base, reason: '', ...changes } as MemberStatus;
}

function statusOf(members: readonly MemberStatus[]): EtcdClusterStatus {
  const endpoints = { client: 'http://127.0.0.1:1', members: ['http://127.0.0.1:1'] };
  return { phase: 'Healthy', ready: '1/1', endpoints, members } as unknown as EtcdClusterStatus;
}

/** A fake terminal or file that records its output. */
function output(isTTY: boolean, columns = 200) {
  let text = '';
  const out = {
    isTTY,
    columns,
    write: (part: string) => {
      text += part;
      return true;
    },
  };
  return { out: out as unknown as NodeJS.WriteStream, text: () => text };
}

test('the table names member, role, process, revision, term and health', () => {
  const status = statusOf([member('m-0', { role: 'leader' })]);
  const text = renderTable(status, () => 77);
  assert.equal(
    text,
    [
      'Healthy: 1/1 members ready, clients: http://127.0.0.1:1',
      'MEMBER  ROLE    PID  REVISION  TERM  HEALTH',
      'm-0     leader  77   5         2     healthy',
      '',
    ].join('\n'),
  );
});

test('a member without a process shows a dash and its full reason', () => {
  const reason = `ended: exit code 1: ${'word '.repeat(30)}end`;
  const status = statusOf([member('m-0', { isHealthy: false, reason })]);
  const row = renderTable(status, () => undefined).split('\n')[2] ?? '';
  assert.match(row, /^m-0 +follower +- +5 +2 +ended: exit code 1: (word ){30}end$/);
});

test('a reason too long for its row is printed below the table', () => {
  const reason = `ended: exit code 1: ${'word '.repeat(30)}${'x'.repeat(100)}`;
  const status = statusOf([member('m-0', { isHealthy: false, reason }), member('m-1')]);
  const [, , row = '', , ...below] = renderTable(status, () => 7, 80)
    .trimEnd()
    .split('\n');
  assert.match(row, /^m-0 +follower +7 +5 +2 +see below$/);
  for (const line of below) assert.ok(line.length <= 80, line);
  assert.equal(below.join('').replaceAll(' ', ''), `m-0: ${reason}`.replaceAll(' ', ''));
});

test('a log file gets the table again only when a role or state changes', () => {
  const { out, text } = output(false);
  const display = createDisplay(out);
  display.show(statusOf([member('m-0')]), () => 1);
  const once = text();
  display.show(statusOf([member('m-0', { revision: 6 })]), () => 1);
  assert.equal(text(), once);
  display.show(statusOf([member('m-0', { revision: 6, role: 'leader' })]), () => 1);
  assert.notEqual(text(), once);
});

test('on a terminal the table is redrawn in place, below the events', () => {
  const { out, text } = output(true);
  const display = createDisplay(out);
  display.show(statusOf([member('m-0')]), () => 1);
  display.event('something happened');
  const [, afterErasing = ''] = text().split('\u001b[3A\u001b[0J');
  assert.match(afterErasing, /^[\d:.]+ {2}something happened\nHealthy/);
});

test('lines that would wrap are cut: they could not be erased', () => {
  const { out, text } = output(true, 20);
  createDisplay(out).show(statusOf([member('m-0')]), () => 1);
  for (const line of text().split('\n')) assert.ok(line.length <= 20, line);
});

test('a terminal that does not know its width gets whole lines', () => {
  const { out, text } = output(true, 0);
  createDisplay(out).show(statusOf([member('m-0')]), () => 1);
  assert.equal(
    text(),
    renderTable(statusOf([member('m-0')]), () => 1),
  );
});

test('a narrow terminal loses columns before it loses the health', () => {
  const status = statusOf([member('m-0', { role: 'leader' })]);
  const headings = (width: number): string =>
    renderTable(status, () => 4_711, width)
      .split('\n')
      .find((line) => line.startsWith('MEMBER')) ?? '';
  assert.equal(headings(80), 'MEMBER  ROLE    PID   REVISION  TERM  HEALTH');
  assert.equal(headings(45), 'MEMBER  ROLE    PID   REVISION  HEALTH');
  assert.equal(headings(30), 'MEMBER  ROLE    HEALTH');
  for (const line of renderTable(status, () => 4_711, 30).split('\n')) assert.ok(line.length <= 30);
});

test('a table that is higher than the terminal is cut: what left the screen cannot be erased', () => {
  const { out, text } = output(true);
  Object.assign(out, { rows: 5 });
  const display = createDisplay(out);
  display.show(statusOf(Array.from({ length: 9 }, (_, i) => member(`m-${i}`))), () => 1);
  assert.equal(text().split('\n').length - 1, 4);
});

test('closing erases the table and leaves the final message', () => {
  const { out, text } = output(true);
  const display = createDisplay(out);
  display.show(statusOf([member('m-0')]), () => 1);
  display.close('stopped');
  const [, afterErasing = ''] = text().split('\u001b[3A\u001b[0J');
  assert.match(afterErasing, /^[\d:.]+ {2}stopped\n$/);
});
