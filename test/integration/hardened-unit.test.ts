/** A member under the seccomp filters that systemd's SystemCallFilter= builds. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { NativeCalls } from '../../src/base/system/c-library.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import { keyAt, loadKeys } from '../bench/keyspace.ts';
import { hasProgram } from '../run/tools.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { freePort } from '../support/network/ports.ts';
import { MemberProcess } from '../support/processes/member-process.ts';
import { repositoryRoot } from '../support/processes/peers.ts';

const skip = ['systemd-analyze', 'python3'].every(hasProgram)
  ? false
  : 'needs systemd-analyze and python3';

/** Loads a filter with libseccomp, as systemd does, and becomes the command. */
const loader = `
import ctypes, os, sys
lib = ctypes.CDLL('libseccomp.so.2')
lib.seccomp_init.restype = ctypes.c_void_p
rules = ctypes.c_void_p(lib.seccomp_init(ctypes.c_uint32(int(sys.argv[1]))))
for name in sys.argv[2].split():
    number = lib.seccomp_syscall_resolve_name(name.encode())
    lib.seccomp_rule_add(rules, ctypes.c_uint32(0x7fff0000), number, 0)
assert lib.seccomp_load(rules) == 0
os.execv(sys.argv[3], sys.argv[3:])
`;
/** What happens to a call that is not allowed: the default, and SystemCallErrorNumber=EPERM. */
const [kill, failWithEperm] = [0x8000_0000, 0x5_0001];

function filtered(action: number, calls: readonly string[]): [string, ...string[]] {
  return ['python3', '-c', loader, String(action), calls.join(' ')];
}

/** The calls of `@system-service`, by this machine's systemd. */
function systemService(): string[] {
  const groups = execFileSync('systemd-analyze', ['syscall-filter'], { stdio: 'pipe' })
    .toString()
    .replaceAll(/#.*/g, '')
    .split(/^(?=@)/m)
    .map((text) => text.trim().split(/\s+/));
  const expand = (word: string): string[] =>
    groups
      .find(([name]) => name === word)
      ?.slice(1)
      .flatMap(expand) ?? [word];
  // Later releases of systemd may add mincore, and the test is about its absence.
  return expand('@system-service').filter((call) => call !== 'mincore');
}

test('a member restarts and works under @system-service', { skip }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'hardened-unit-'));
  const member = new MemberProcess({
    kind: 'etcd-ts',
    name: 'm',
    dataDir: join(folder, 'm'),
    logPath: join(folder, 'm.log'),
    clientPort: await freePort(),
    peerPort: await freePort(),
    flags: [],
    runBy: filtered(kill, systemService()),
  });
  t.after(async () => {
    await member.kill('SIGKILL');
    rmSync(folder, { recursive: true });
  });
  const start = async (): Promise<EtcdClient> => {
    member.start(`m=${member.peerUrl}`, 'new');
    await member.ready();
    const client = new EtcdClient(member.endpoint);
    t.after(() => client.close());
    return client;
  };
  // A store of this size counts as cold at the next start, so its pages are read ahead.
  const keys = 4_000;
  await loadKeys({ endpoint: member.endpoint, client: await start() }, keys, { bytes: 2_000 });
  assert.equal(await member.stop(), 'code 0');

  const client = await start();
  const all = { key: keyAt(0), rangeEnd: keyAt(keys) };
  assert.equal((await client.range(all)).kvs.length, keys);
  await member.logs(/("unused-native-calls":{"mincore":"the seccomp filter forbids it"}.*){2}/s);
  const revision = (await client.put('k', 'v')).header?.revision ?? 0;
  const { KV, Maintenance } = methods;
  await client.call(
    KV.Compact.path,
    KV.Compact.encodeRequest({ revision, physical: true }),
    String,
  );
  await client.call(Maintenance.Defragment.path, new Uint8Array(), String);
  await client.hashKv(revision);
  assert.ok((await client.snapshot()).length > keys * 2_000);
  assert.match(await (await fetch(`${member.clientUrl}/metrics`)).text(), /etcd_ts_memory/);
  assert.equal((await client.range(all)).kvs.length, keys);
  assert.equal(await member.stop(), 'code 0');
});

test('a native call is used only if the filter allows it', { skip }, () => {
  const usual = systemService();
  const without = (...calls: string[]) => usual.filter((call) => !calls.includes(call));
  const program = `import { findNativeCalls } from './src/base/system/c-library.ts';
    console.log(JSON.stringify(await findNativeCalls()));`;
  const all = ['mincore', 'posix_fadvise', 'sync_file_range'];
  for (const [action, calls, unused] of [
    [kill, [...usual, 'mincore'], []],
    [failWithEperm, usual, ['mincore']],
    [kill, without('fadvise64'), all],
    // The child cannot be started.
    [failWithEperm, [...without('socketpair'), 'mincore'], all],
  ] as const) {
    const [first, ...rest] = filtered(action, calls);
    const node = [process.execPath, '--input-type=module', '--eval', program];
    const output = execFileSync(first, [...rest, ...node], { cwd: repositoryRoot });
    const found = JSON.parse(output.toString()) as NativeCalls;
    assert.deepEqual(Object.keys(found.unused).sort(), unused);
    assert.ok(found.used.includes('madvise'));
  }
});
