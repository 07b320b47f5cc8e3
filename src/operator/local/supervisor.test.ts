import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { until } from '../../../test/support/until.ts';
import { isCrashLooping } from '../core/pod-state.ts';
import { maybeRunningProcess, stopProcess, writeProcessRecord } from './process-record.ts';
import { type ProcessPlan, Supervisor } from './supervisor.ts';

/** Tests send signals once they read "started", so a trap must be set before that. */
const loop = 'echo started; while :; do sleep 0.05; done';
const waits = `trap "exit 0" TERM; ${loop}`;
const ends = 'exit 3';

function setUp(t: TestContext, script: string) {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-ts-supervisor-'));
  const clock = new ManualClock();
  const events: string[] = [];
  const changes = { count: 0 };
  const plan = (text: string, templateHash = 'h1'): ProcessPlan => ({
    memberName: 'm-0',
    templateHash,
    command: '/bin/sh',
    args: ['-c', text],
    logFile: join(dir, 'm-0.log'),
    recordFile: join(dir, 'm-0.pid'),
  });
  const options = {
    clock,
    onChange: () => {
      changes.count += 1;
    },
    onEvent: (message: string) => void events.push(message),
  };
  const supervisors: Supervisor[] = [];
  const supervise = (text = script): Supervisor => {
    const supervisor = new Supervisor(plan(text), options);
    supervisors.push(supervisor);
    return supervisor;
  };
  t.after(async () => {
    for (const supervisor of supervisors) supervisor.kill();
    await until('all processes have ended', () =>
      supervisors.every(({ pid }) => pid === undefined),
    );
    rmSync(dir, { recursive: true, force: true });
  });
  const started = () =>
    until('the process says that it runs', () =>
      readFileSync(plan('').logFile, 'utf8').includes('started'),
    );
  return { clock, events, changes, plan, supervise, started };
}

test('a process that was killed is restarted under another UID', async (t) => {
  const { clock, supervise, events, started } = setUp(t, waits);
  const supervisor = supervise();
  await started();
  const before = supervisor.observed();
  process.kill(supervisor.pid ?? 0, 'SIGKILL');
  await until('its end is seen', () => supervisor.pid === undefined);
  const ended = supervisor.observed();
  assert.deepEqual(ended.container, { state: 'terminated', reason: 'SIGKILL', exitCode: 128 });
  assert.equal(ended.uid, before.uid, 'evidence counts against this very process');
  assert.match(events[0] ?? '', /m-0 \(pid \d+\) ended: SIGKILL; its log is /);
  assert.equal(ended.lastOutput, '', 'what it wrote before is not the cause');
  clock.advance(500);
  await turns(2);
  const after = supervisor.observed();
  assert.equal(after.container.state, 'running');
  assert.equal(after.restartCount, 1);
  assert.notEqual(after.uid, before.uid);
});

test('an exit reports the output of that process only', async (t) => {
  const { clock, supervise, plan, events } = setUp(t, 'echo first; exit 3');
  const supervisor = supervise();
  await until('it has ended', () => supervisor.pid === undefined);
  assert.equal(supervisor.observed().lastOutput, 'first\n');
  assert.match(events[0] ?? '', /ended: exit code 3: first; its log is /);
  supervisor.replan(plan('echo second; exit 3'));
  clock.advance(500);
  await turns(2);
  await until('it has ended again', () => supervisor.pid === undefined);
  assert.equal(supervisor.observed().lastOutput, 'second\n');
});

test('a lost data directory is reported without the advice for manual repair', async (t) => {
  const cause = 'member 1f has already been bootstrapped, but /d does not have the log';
  const said = `member count is unequal (${cause}: bring that back, or remove the member)`;
  const { supervise, events } = setUp(t, `echo "${said}"; exit 1`);
  const supervisor = supervise();
  await until('it has ended', () => supervisor.pid === undefined);
  assert.ok(events[0]?.includes(`exit code 1: ${cause}; its log is `), events.join());
});

test('the restart delay doubles after each quick exit', async (t) => {
  const { clock, supervise } = setUp(t, ends);
  const supervisor = supervise();
  for (const waitMs of [500, 1_000, 2_000, 4_000, 5_000, 5_000]) {
    await until('it has ended', () => supervisor.pid === undefined);
    const { restartCount } = supervisor.observed();
    clock.advance(waitMs - 1);
    await turns(2);
    assert.equal(supervisor.observed().restartCount, restartCount, `not before ${waitMs} ms`);
    clock.advance(1);
    await turns(2);
    assert.equal(supervisor.observed().restartCount, restartCount + 1, `after ${waitMs} ms`);
  }
});

test('a stopped process gets SIGTERM and is not restarted', async (t) => {
  const { clock, supervise, started } = setUp(t, waits);
  const supervisor = supervise();
  await started();
  await supervisor.stop();
  assert.equal(supervisor.pid, undefined);
  assert.equal(supervisor.observed().isBeingDeleted, true);
  const { container } = supervisor.observed();
  assert.deepEqual(container, { state: 'terminated', reason: 'exit code 0', exitCode: 0 });
  clock.advance(60_000);
  await turns(2);
  assert.equal(supervisor.pid, undefined);
});

test('a process that ignores SIGTERM is killed', async (t) => {
  const { clock, supervise, started } = setUp(t, `trap '' TERM; ${loop}`);
  const supervisor = supervise();
  await started();
  const stopping = supervisor.stop();
  await turns(1);
  clock.advance(7_999);
  await turns(2);
  assert.notEqual(supervisor.pid, undefined);
  clock.advance(1);
  await stopping;
  assert.equal(supervisor.pid, undefined);
});

test('a changed template restarts the process, the same one does not', async (t) => {
  const { clock, plan, supervise, started } = setUp(t, waits);
  const supervisor = supervise();
  await started();
  const { pid } = supervisor;
  await supervisor.update(plan(waits));
  assert.equal(supervisor.pid, pid);
  await supervisor.update(plan(waits, 'h2'));
  clock.advance(500);
  await turns(2);
  assert.notEqual(supervisor.pid, pid);
  assert.equal(supervisor.observed().templateHash, 'h2');
});

test('a program that cannot be started is an ended process, and a stop does not hang', async (t) => {
  const { plan, supervise, events } = setUp(t, waits);
  const supervisor = supervise();
  await supervisor.update({ ...plan(waits, 'h2'), command: '/nonexistent/program' });
  await supervisor.stop();
  assert.equal(supervisor.pid, undefined);
  assert.ok(events.length > 0);
});

test('a leftover process is stopped before a new one starts', async (t) => {
  const { clock, plan, supervise, started } = setUp(t, waits);
  const leftover = spawn('/bin/sh', ['-c', waits], { detached: true, stdio: 'ignore' });
  const gone = new Promise<void>((resolve) => leftover.once('exit', () => resolve()));
  const { recordFile } = plan('');
  writeProcessRecord(recordFile, leftover.pid ?? 0);
  const supervisor = supervise();
  assert.equal(supervisor.pid, undefined, 'not while the other runs');
  await gone;
  await until('a new process runs', () => {
    clock.advance(20);
    return supervisor.pid !== undefined;
  });
  await started();
  assert.equal(maybeRunningProcess(recordFile), supervisor.pid);
});

test('a stale record or a reused process id kills no process', async (t) => {
  const { plan } = setUp(t, waits);
  const { recordFile } = plan('');
  assert.equal(maybeRunningProcess(recordFile), undefined);
  const other = spawn('/bin/sh', ['-c', 'read line'], { stdio: ['pipe', 'ignore', 'ignore'] });
  t.after(() => other.kill('SIGKILL'));
  writeProcessRecord(recordFile, other.pid ?? 0);
  assert.equal(maybeRunningProcess(recordFile), other.pid);
  writeFileSync(recordFile, JSON.stringify({ pid: other.pid, startTime: '1' }));
  assert.equal(maybeRunningProcess(recordFile), undefined);
  writeFileSync(recordFile, '{"pid":');
  assert.equal(maybeRunningProcess(recordFile), undefined);
});

test('a process whose record has no start time gets no signal', async (t) => {
  const { plan, supervise, clock } = setUp(t, waits);
  const other = spawn('cat', { stdio: ['pipe', 'ignore', 'ignore'] });
  t.after(() => other.kill('SIGKILL'));
  const exited = once(other, 'exit');
  const record = { pid: other.pid ?? 0, startTime: '' };
  writeFileSync(plan('').recordFile, JSON.stringify(record));
  assert.notEqual(supervise().pid, undefined, 'the member starts at once');
  assert.equal(await stopProcess(record, 'SIGKILL', -1, clock), false);
  other.stdin.end();
  assert.deepEqual(await exited, [0, null]);
});

test('the input of a process stays open for as long as its supervisor lives', async (t) => {
  // The process looks when it is stopped. `read -t 0` succeeds at once if the input has ended.
  const look = 'bash -c "read -t 0"; echo "read: $?"; exit 0';
  const { supervise, started, plan, clock } = setUp(t, `trap '${look}' TERM; ${loop}`);
  const supervisor = supervise();
  await started();
  clock.advance(3_600_000);
  await turns();
  await supervisor.stop();
  assert.match(readFileSync(plan('').logFile, 'utf8'), /^read: 1$/m);
});

test('a process counts as crash-looping once it has exited at every start for 35 s', async (t) => {
  const { clock, supervise } = setUp(t, ends);
  const supervisor = supervise();
  const fromMs = clock.wallMs();
  for (let isLate = false; !isLate; clock.advance(5_000), await turns(2)) {
    await until('its end is seen', () => supervisor.pid === undefined);
    isLate = clock.wallMs() - fromMs >= 35_000;
    assert.equal(isCrashLooping(supervisor.observed(), clock.wallMs()), isLate);
  }
});

test('a process that runs for a while between its exits is not crash-looping', async (t) => {
  const { clock, supervise } = setUp(t, waits);
  const supervisor = supervise();
  for (let kills = 0; kills < 5; kills += 1) {
    clock.advance(10_000);
    process.kill(supervisor.pid ?? assert.fail(), 'SIGKILL');
    await until('its end is seen', () => supervisor.pid === undefined);
    assert.equal(isCrashLooping(supervisor.observed(), clock.wallMs()), false);
    clock.advance(500);
    await turns(2);
  }
});
