import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { fitToContainer, readContainerLimits } from './container-limits.ts';

const MIB = 1024 * 1024;
const files =
  (content: Record<string, string>) =>
  (path: string): string | undefined =>
    content[path];

test('cgroup v2 limits are read', () => {
  const limits = readContainerLimits(
    files({
      '/sys/fs/cgroup/memory.max': `${512 * MIB}\n`,
      '/sys/fs/cgroup/cpu.max': '50000 100000\n',
    }),
  );
  assert.deepEqual(limits, { memoryBytes: 512 * MIB, cpus: 0.5 });
});

test("the CPU limit of a systemd unit or of its slice counts as a container's does", () => {
  const v2 = files({
    '/proc/self/cgroup': '0::/db.slice/etcd.service\n',
    '/sys/fs/cgroup/db.slice/cpu.max': '25000 100000\n',
    '/sys/fs/cgroup/db.slice/etcd.service/cpu.max': '50000 100000\n',
  });
  assert.equal(readContainerLimits(v2).cpus, 0.25);
  const v1 = files({
    '/proc/self/cgroup': '3:cpuset:/\n2:cpu,cpuacct:/etcd.service\n0::/\n',
    '/sys/fs/cgroup/cpu/etcd.service/cpu.cfs_quota_us': '50000\n',
    '/sys/fs/cgroup/cpu/etcd.service/cpu.cfs_period_us': '100000\n',
  });
  assert.equal(readContainerLimits(v1).cpus, 0.5);
});

test('cgroup v2 without limits says max', () => {
  const limits = readContainerLimits(
    files({
      '/sys/fs/cgroup/memory.max': 'max\n',
      '/sys/fs/cgroup/cpu.max': 'max 100000\n',
    }),
  );
  assert.deepEqual(limits, { memoryBytes: undefined, cpus: undefined });
});

test('cgroup v1 limits are read, and huge values mean unlimited', () => {
  const v1 = (memory: string, quota: string) =>
    readContainerLimits(
      files({
        '/sys/fs/cgroup/memory/memory.limit_in_bytes': memory,
        '/sys/fs/cgroup/cpu/cpu.cfs_quota_us': quota,
        '/sys/fs/cgroup/cpu/cpu.cfs_period_us': '100000',
      }),
    );
  assert.deepEqual(v1(`${256 * MIB}`, '200000'), { memoryBytes: 256 * MIB, cpus: 2 });
  assert.deepEqual(v1('9223372036854771712', '-1'), { memoryBytes: undefined, cpus: undefined });
});

test('too little memory is refused, with advice', () => {
  const fit = fitToContainer({ memoryBytes: 64 * MIB, cpus: undefined });
  assert.equal(fit.complaint?.kind, 'refuse');
  assert.match(fit.complaint?.message ?? '', /64 MiB.*at least 96 MiB.*resources\.limits\.memory/);
});

test('tight memory is warned about and enough memory is not', () => {
  assert.equal(fitToContainer({ memoryBytes: 128 * MIB, cpus: 1 }).complaint?.kind, 'warn');
  assert.equal(fitToContainer({ memoryBytes: 256 * MIB, cpus: 1 }).complaint, undefined);
});

test('threads follow the cores within bounds', () => {
  const threads = (cpus: number | undefined): number =>
    fitToContainer({ memoryBytes: undefined, cpus }).threads;
  assert.deepEqual([0.5, 2, 3.5, 64, undefined].map(threads), [3, 3, 4, 4, 4]);
});

/** Runs the launcher on a fake system. Returns Node's arguments, then the trim threshold. */
function launched(
  t: TestContext,
  system: Record<string, string>,
  environment = {},
  args = ['server', 'a b'],
): string {
  const root = mkdtempSync(join(tmpdir(), 'launcher-'));
  t.after(() => rmSync(root, { recursive: true }));
  const write = (path: string, content: string, mode = 0o644): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content, { mode });
  };
  const launcher = readFileSync(join(import.meta.dirname, '../../../bin/etcd-ts'), 'utf8');
  write('bin/etcd-ts', launcher.replaceAll(/\/(?=proc\/self|sys\/fs)/g, `${root}/`), 0o755);
  write('src/cli.ts', '');
  write('node_modules/.bin/node', '#!/bin/sh\necho "$@" $MALLOC_TRIM_THRESHOLD_\n', 0o755);
  for (const [path, content] of Object.entries(system)) write(path, content);
  const env = { PATH: process.env['PATH'], ...environment };
  const output = execFileSync(join(root, 'bin/etcd-ts'), args, { env });
  return output.toString().trim().replace(`${root}/`, '').replace('--disable-sigusr1 ', '');
}

test('the launcher gives the heap half of the smallest enclosing memory limit', (t) => {
  const of = (system: Record<string, string>): string => launched(t, system);
  const small =
    '--max-old-space-size=128 --max-semi-space-size=4 --v8-pool-size=1 src/cli.ts server a b 131072';
  const v2 = { 'proc/self/cgroup': '0::/a/b\n' };
  assert.equal(of({ ...v2, 'sys/fs/cgroup/memory.max': `${256 * MIB}\n` }), small);
  const nested = { ...v2, 'sys/fs/cgroup/a/memory.max': `${256 * MIB}\n` };
  assert.equal(of({ ...nested, 'sys/fs/cgroup/a/b/memory.max': 'max\n' }), small);
  assert.equal(of({ ...nested, 'sys/fs/cgroup/memory.max': `${512 * MIB}\n` }), small);
  const v1 = { 'proc/self/cgroup': '5:cpu,cpuacct:/x\n4:memory:/x\n0::/\n' };
  const v1File = 'sys/fs/cgroup/memory/memory.limit_in_bytes';
  assert.equal(of({ ...v1, [v1File]: `${256 * MIB}\n` }), small);
  const large =
    '--max-old-space-size=1024 --max-semi-space-size=8 --v8-pool-size=1 src/cli.ts server a b 67108864';
  assert.equal(of({ ...v1, [v1File]: `${2048 * MIB}\n` }), large);
});

test('the launcher and the member find the same memory limit, wherever it stands', (t) => {
  const groups = ['', '/db.slice', '/db.slice/etcd.service'];
  const paths = groups.flatMap((group) =>
    ['max', 'high'].map((name) => `sys/fs/cgroup${group}/memory.${name}`),
  );
  for (const [at, lowest] of paths.entries()) {
    const system: Record<string, string> = {
      ...Object.fromEntries(paths.map((path) => [path, 'max\n'])),
      'proc/self/cgroup': '0::/db.slice/etcd.service\n',
      [paths.at(at - 1) as string]: `${512 * MIB}\n`,
      [lowest]: `${256 * MIB}\n`,
    };
    const { memoryBytes } = readContainerLimits((path) => system[path.slice(1)]);
    assert.equal(memoryBytes, 256 * MIB, lowest);
    assert.match(launched(t, system), /^--max-old-space-size=128 /, lowest);
  }
});

test('without a limit the launcher leaves the old generation alone, and NODE_OPTIONS wins', (t) => {
  const unlimited = '--max-semi-space-size=8 --v8-pool-size=1 src/cli.ts server a b 67108864';
  assert.equal(launched(t, {}), unlimited);
  const v2 = { 'proc/self/cgroup': '0::/\n', 'sys/fs/cgroup/memory.max': 'max\n' };
  assert.equal(launched(t, v2), unlimited);
  const v1 = { 'proc/self/cgroup': '4:memory:/\n' };
  const none = { ...v1, 'sys/fs/cgroup/memory/memory.limit_in_bytes': '9223372036854771712\n' };
  assert.equal(launched(t, none), unlimited);
  const limited = { ...v2, 'sys/fs/cgroup/memory.max': `${256 * MIB}\n` };
  const environment = {
    NODE_OPTIONS: '--max_old_space_size=49 --v8-pool-size=2',
    MALLOC_TRIM_THRESHOLD_: '7',
  };
  assert.equal(launched(t, limited, environment), 'src/cli.ts server a b 7');
});

test("only commands that judge certificates themselves start without Node's CAs", (t) => {
  const lacksCas = (args: string[], environment = {}): boolean =>
    launched(t, {}, environment, args).includes('--use-openssl-ca');
  for (const name of ['ctl', 'status', 'top']) assert.ok(lacksCas([name]), name);
  for (const name of ['server', 'backup', 'operator']) assert.ok(!lacksCas([name, 'ctl']), name);
  assert.ok(!lacksCas(['ctl'], { NODE_OPTIONS: '--use-bundled-ca' }));
});

test('a backup starts with a larger heap where there is room, and a stream never', (t) => {
  const isLarger = (name: string, limitMib: number): boolean => {
    const limit = `${limitMib * MIB}\n`;
    const system = { 'proc/self/cgroup': '0::/\n', 'sys/fs/cgroup/memory.max': limit };
    return launched(t, system, {}, ['backup', name]).includes('--initial-old-space-size');
  };
  assert.ok(isLarger('save', 1024));
  assert.ok(!isLarger('save', 512));
  assert.ok(!isLarger('stream', 1024));
});
