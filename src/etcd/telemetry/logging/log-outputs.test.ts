import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  constants,
  existsSync,
  mkdtempSync,
  openSync,
  readFileSync,
  readSync,
  rmSync,
  watch,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { repositoryRoot } from '../../../../test/support/processes/peers.ts';
import { systemClock } from '../../../base/clock.ts';
import { limits } from '../../config/limits.ts';
import type { LogSettings } from '../../config/log-settings.ts';
import { type Journal, openJournal } from './journal.ts';
import { openLogOutputs } from './log-outputs.ts';

const settings: LogSettings = {
  level: 'info',
  format: 'json',
  outputs: [],
  rotation: undefined,
};

function directory(t: TestContext): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-ts-log-'));
  t.after(() => rmSync(dir, { recursive: true }));
  return dir;
}

test('every line goes to every output, and files are appended to', (t) => {
  const dir = directory(t);
  const [a, b] = [join(dir, 'a'), join(dir, 'b')];
  writeFileSync(a, 'before\n');
  openLogOutputs({ ...settings, outputs: [a, `file://${b}`] }, systemClock).write('line\n');
  assert.equal(readFileSync(a, 'utf8'), 'before\nline\n');
  assert.equal(readFileSync(b, 'utf8'), 'line\n');
});

test('an output that cannot be opened is refused in the words of etcd', () => {
  const opening = (output: string) => () =>
    openLogOutputs({ ...settings, outputs: [output] }, systemClock);
  assert.throws(opening('/none/x'), {
    message: 'open sink "/none/x": open /none/x: no such file or directory',
  });
  assert.throws(opening('foo:bar'), {
    message: 'open sink "foo:bar": no sink found for scheme "foo"',
  });
});

test('without a journal the start ends as in etcd', () => {
  const journal: Journal = { socketPath: '/none/socket', command: ['none'] };
  const opening = () =>
    openLogOutputs({ ...settings, outputs: ['systemd/journal'] }, systemClock, journal);
  assert.throws(opening, {
    message: "can't find journal (dial unixgram /none/socket: connect: no such file or directory)",
  });
});

test('the journal gets each line with its priority in front', async (t) => {
  const dir = directory(t);
  const written = join(dir, 'journal');
  const script =
    'IFS= read -r a; IFS= read -r b; printf "%s\\n" "$a" "$b" > "$1.new"; mv "$1.new" "$1"';
  const journal: Journal = { socketPath: dir, command: ['sh', '-c', script, 'sh', written] };
  const changes = watch(dir);
  t.after(() => changes.close());
  const log = openLogOutputs({ ...settings, outputs: ['systemd/journal'] }, systemClock, journal);
  log.write('{"level":"warn","msg":"a"}\n');
  log.write('2026-11-26T14:51:30.569Z\terror\twal\tb\n');
  while (!existsSync(written)) await once(changes, 'change');
  assert.equal(
    readFileSync(written, 'utf8'),
    '<4>{"level":"warn","msg":"a"}\n<3>2026-11-26T14:51:30.569Z\terror\twal\tb\n',
  );
});

test('a stalled journal buffers a bounded number of lines; the rest go to the fallback', (t) => {
  const dir = directory(t);
  const journal: Journal = { socketPath: dir, command: ['sleep', '1'] };
  const fallback: string[] = [];
  const log = openJournal(journal, { write: (line) => void fallback.push(line) });
  const line = `{"level":"info","msg":"${'x'.repeat(100_000)}"}\n`;
  for (let count = 0; count < 100; count++) log.write(line);
  assert.ok(fallback.length > 80, `${fallback.length} of 100 lines went to the fallback`);
});

test('a stalled pipe drops lines and reports how many, without blocking the caller', (t) => {
  const pipe = join(directory(t), 'pipe');
  execFileSync('mkfifo', [pipe]);
  const clock = new ManualClock();
  const log = openLogOutputs({ ...settings, outputs: [pipe] }, clock);
  const told: number[] = [];
  log.onLost = (lines) => void told.push(lines);
  const lines = Array.from({ length: 3_000 }, (_, i) => `${i} ${'x'.repeat(1_000)}\n`);
  for (const line of lines) log.write(line);
  const reader = openSync(pipe, constants.O_RDONLY | constants.O_NONBLOCK);
  t.after(() => closeSync(reader));
  let read = '';
  const chunk = Buffer.alloc(100_000);
  while (told.length === 0) {
    read += chunk.toString('utf8', 0, readSync(reader, chunk));
    clock.advance(limits.logRetryMs);
  }
  log.write('after\n');
  read += chunk.toString('utf8', 0, readSync(reader, chunk));
  const kept = lines.slice(0, lines.length - (told[0] ?? 0));
  assert.ok(kept.length > 900, `${kept.length} lines are kept`);
  assert.equal(read, `${kept.join('')}after\n`);
});

test('the last lines of a process wait for a reader that reads', () => {
  const script = `
    import { openLogOutputs } from './src/etcd/telemetry/logging/log-outputs.ts';
    import { systemClock } from './src/base/clock.ts';
    const log = openLogOutputs({ outputs: ['stderr'] }, systemClock);
    process.on('exit', () => log.finish());
    for (let i = 0; i < 900; i++) log.write('x'.repeat(1_000) + '\\n');
    log.write('last words\\n');
    process.exit(1);`;
  const command = `"$0" --input-type=module -e "$1" 2>&1 >/dev/null | (sleep 0.3; cat)`;
  const output = execFileSync('sh', ['-c', command, process.execPath, script], {
    cwd: repositoryRoot,
  });
  assert.equal(output.length, 900 * 1_001 + 11);
  assert.ok(output.toString().endsWith('\nlast words\n'));
});
