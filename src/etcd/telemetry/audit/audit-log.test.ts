import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../../test/support/manual-clock.ts';
import { RpcMember } from '../../../../test/support/member/rpc-member.ts';
import { utf8Bytes as b } from '../../../base/bytes.ts';
import { jsonLog } from '../../../base/log.ts';
import { EtcdError } from '../../../proto/errors.ts';
import { methods, services } from '../../../proto/generated/descriptors.ts';
import { AuditLog } from './audit-log.ts';
import { checkAuditOutput, openAuditOutput } from './audit-output.ts';
import { CallerQuotas } from './caller-quotas.ts';

const { Auth, KV, Maintenance, Watch } = methods;

type Line = Readonly<Record<'user' | 'method' | 'outcome', string>> & {
  readonly keys?: readonly { readonly key: string }[];
  readonly caller?: string;
  readonly suppressed?: number;
  readonly lost?: number;
  readonly moreKeys?: number;
};

class Audited {
  text = '';
  warnings = '';
  lost = 0;
  roomBytes = Number.POSITIVE_INFINITY;
  readonly clock = new ManualClock();
  readonly log = new AuditLog({
    member: 'm1',
    clock: this.clock,
    log: jsonLog('warn', { write: (line) => void (this.warnings += line) }),
    countLost: () => void (this.lost += 1),
    output: {
      append: async (bytes) => {
        const taken = bytes.subarray(0, this.roomBytes);
        if (taken.length === 0) throw new Error('no space left on device');
        this.roomBytes -= taken.length;
        this.text += taken.toString();
        return taken.length;
      },
      close: () => {},
    },
  });
  readonly member = new RpcMember({ audit: this.log });

  /** The lines since the last call. */
  async lines(): Promise<Line[]> {
    await turns();
    const lines = this.text.split('\n').slice(0, -1);
    this.text = '';
    return lines.map((line) => JSON.parse(line) as Line);
  }

  async told(): Promise<string[]> {
    return (await this.lines()).map(({ user, method, outcome, keys = [] }) =>
      [user, method, outcome, ...keys.map(({ key }) => key)].join(' ').trim(),
    );
  }
}

test('a line says who changed what at which revision, and a key cannot forge another', async () => {
  const audited = new Audited();
  const key = Buffer.from('a"}\n{\x1b\xff', 'latin1');
  await audited.member.ask(KV.Put, { key });
  const who = { ':address': '10.0.0.1:5', ':certificate': 'ann' };
  await audited.member.ask(KV.DeleteRange, { key, rangeEnd: b('b') }, who);
  assert.deepEqual((await audited.lines()).slice(1), [
    {
      ts: '1970-01-01T00:00:01.000Z',
      logger: 'audit',
      member: 'm1',
      user: 'ann',
      address: '10.0.0.1:5',
      via: 'grpc',
      method: 'DeleteRange',
      outcome: 'ok',
      revision: 3,
      keys: [{ op: 'delete', key: String.raw`a\"}\n{\x1b\xff`, rangeEnd: 'b' }],
      deleted: 1,
    },
  ]);
});

test('a transaction is logged with the writes that ran, or with all if its end is unknown', async () => {
  const audited = new Audited();
  const { member } = audited;
  const put = (key: string) => ({ requestPut: { key: b(key) } });
  const compare = [{ key: b('x'), version: 7 }];
  const inner = { compare, success: [put('no')], failure: [put('inner')] };
  const txn = { success: [put('outer'), { requestTxn: inner }], failure: [put('never')] };
  await member.ask(KV.Txn, txn);
  await member.ask(KV.Txn, { compare, success: [put('no')] });
  await assert.rejects(member.ask(KV.Put, { key: b('k'), lease: 9n }));
  member.consensus.propose = () => Promise.reject(new EtcdError('Canceled'));
  await assert.rejects(member.ask(KV.Txn, txn));
  assert.deepEqual(await audited.told(), [
    'Txn ok outer inner',
    'Put failed k',
    'Txn unknown outer no inner never',
  ]);
  await assert.rejects(
    member.ask(KV.Txn, { success: Array.from({ length: 1_000 }, () => put('k')) }),
  );
  assert.equal((await audited.lines())[0]?.moreKeys, 984);
});

test('refused reads, watches, snapshots and logins are logged; allowed reads are not', async () => {
  const audited = new Audited();
  const { member } = audited;
  await member.enableUsers('p');
  await audited.lines();
  await assert.rejects(member.ask(Auth.Authenticate, { name: 'ann', password: 'wrong' }));
  // This member learns of the token only after the first request with it has come.
  const ann = { token: `late.${member.machine.applier.appliedIndex}` };
  const early = member.ask(KV.Put, { key: b('b') }, ann);
  await member.consensus.propose({ authenticate: { name: 'ann', simpleToken: 'late' } });
  await member.elapse(10);
  await early;
  await member.ask(KV.Range, { key: b('b') }, ann);
  await member.ask(Maintenance.Alarm, {}, ann);
  await assert.rejects(member.ask(KV.Range, { key: b('z') }, ann));
  await assert.rejects(member.ask(Maintenance.Hash, {}, { ':certificate': 'bob' }));
  for (const { path, encodeRequest } of [Watch.Watch, KV.RangeStream, Maintenance.Snapshot]) {
    member
      .open(path, ann)
      .onMessage(encodeRequest({ key: b('y'), createRequest: { key: b('w') } } as never));
    await turns();
  }
  const { token } = await member.ask(Auth.Authenticate, { name: 'root', password: 'p' });
  for (const statusOnly of [true, false])
    await member.ask(methods.Data.Access, { statusOnly }, { token });
  await member.ask(Auth.AuthDisable, {}, { token });
  assert.deepEqual(await audited.told(), [
    'Authenticate denied',
    'ann Put ok b',
    'ann Range denied z',
    'bob Hash denied',
    'ann Watch denied w',
    'ann Range denied y',
    'ann Snapshot denied',
    'Authenticate ok',
    'root Access ok',
    'root AuthDisable ok',
  ]);
});

test('no method gets a value, a password or a token into the log, allowed or refused', async () => {
  const audited = new Audited();
  const { member } = audited;
  await member.enableUsers('SECRET');
  const [key, value] = [b('k'), b('SECRET')];
  const put = { key, value, prevKv: true };
  const txn = { compare: [{ key, target: 3, value }], success: [{ requestPut: put }] };
  const fields = { ...put, ...txn, name: 'root', password: 'SECRET', hashedPassword: 'SECRET' };
  const { token } = await member.ask(Auth.Authenticate, { name: 'ann', password: 'SECRET' });
  for (const who of [{ token: 'SECRET.1' }, { token }, { ':certificate': 'root' }]) {
    for (const { path, kind, encodeRequest } of services.flatMap((service) => service.methods)) {
      if (kind !== 'unary' || path === Auth.AuthDisable.path) continue;
      const recipe = { ...put, name: b(path), leader: { key } };
      const request = encodeRequest(path.startsWith('/v3') ? recipe : fields);
      const answered = member.call(path, request, String, who);
      // Some methods wait for the clock.
      while ((await Promise.race([answered, turns()])) === undefined) member.clock.advance(100);
    }
  }
  await turns();
  for (const secret of ['SECRET', btoa('SECRET'), '$2', token]) {
    assert.ok(!audited.text.includes(secret), secret);
  }
  const told = await audited.told();
  for (const line of [
    'root Put ok k',
    'root Txn ok k',
    'root UserChangePassword ok',
    'ann UserAdd denied',
  ]) {
    assert.ok(told.includes(line), line);
  }
});

test('a line is bounded in bytes, and padding hides no write', async () => {
  const audited = new Audited();
  const key = Buffer.alloc(600, 0xff);
  const padding = Array.from({ length: 127 }, () => ({
    requestDeleteRange: { key, rangeEnd: key },
  }));
  const success = [...padding, { requestDeleteRange: { key: b('payroll') } }];
  await audited.member.ask(KV.Txn, { success });
  const [changed] = await audited.lines();
  assert.equal(changed?.keys?.at(-1)?.key, 'payroll');
  assert.ok(JSON.stringify(changed).length < 33 * 1024);
  await audited.member.enableUsers('p');
  await assert.rejects(audited.member.ask(KV.Txn, { success, failure: success }));
  const refused = (await audited.lines()).at(-1);
  assert.equal(refused?.moreKeys, 240);
  assert.ok(JSON.stringify(refused).length < 3 * 1024);
});

test('rejections beyond a caller’s quota are counted; its changes and other callers are logged', async () => {
  const audited = new Audited();
  const { member } = audited;
  await member.enableUsers('p');
  await audited.lines();
  const from = (address: string) => ({ ':address': address, ':certificate': 'ann' });
  const refuse = (address: string) =>
    assert.rejects(member.ask(KV.Put, { key: b('z'.repeat(500)) }, from(address)));
  for (const endPeriod of [() => audited.clock.advance(60_000), () => audited.log.close()]) {
    for (let port = 1_000; port < 1_200; port++) await refuse(`10.0.0.1:${port}`);
    await turns();
    assert.ok(audited.text.length > 60_000 && audited.text.length <= 64 * 1024);
    const logged = (await audited.lines()).length;
    await member.ask(KV.DeleteRange, { key: b('b'.repeat(512)) }, from('10.0.0.1:1000'));
    await refuse('10.0.0.2:1000');
    await endPeriod();
    assert.deepEqual(
      (await audited.lines()).map((line) => line.outcome ?? [line.caller, line.suppressed]),
      ['ok', 'denied', ['ann@10.0.0.1', 200 - logged]],
    );
  }
});

test('callers beyond 256 share one quota', () => {
  const quotas = new CallerQuotas(new ManualClock(), () => {});
  const taken = Array.from({ length: 1_000 }, (_, host) => quotas.take(`${host}`, 64 * 1024));
  assert.equal(taken.filter(Boolean).length, 257);
});

test('a full output holds up no request; lines stay whole, and those beyond 4 MiB are counted', async () => {
  const audited = new Audited();
  audited.roomBytes = 100;
  const deletion = {
    requestDeleteRange: { key: b('k'.repeat(500)), rangeEnd: b('l'.repeat(500)) },
  };
  const success = Array.from({ length: 30 }, () => deletion);
  for (let i = 0; i < 150; i++) await audited.member.ask(KV.Txn, { success });
  await audited.member.ask(KV.Put, { key: b('k') }, { ':certificate': 'ann' });
  // Lines have 31 kB: 134 fill the queue, and two the caller's quota.
  assert.equal(audited.lost, 14);
  assert.match(audited.warnings, /^.*cannot write the audit log.*\n.*dropping lines.*\n$/);
  audited.roomBytes = Number.POSITIVE_INFINITY;
  audited.clock.advance(500);
  const lines = await audited.lines();
  assert.deepEqual([lines.length, lines.at(-2)?.user, lines.at(-1)?.lost], [138, 'ann', 14]);

  audited.roomBytes = 0;
  await audited.member.ask(KV.Put, { key: b('k') });
  const closed = audited.log.close();
  audited.clock.advance(2_000);
  await closed;
  assert.match(audited.warnings, /the last lines of the audit log are lost/);
});

test('the files are private and bounded, also after one was deleted', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'etcd-ts-audit-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const clock = new ManualClock();
  const settings = { path: join(folder, 'audit.log'), megabytesMax: 1, backupsMax: 2 };
  const output = openAuditOutput(settings, clock);
  rmSync(settings.path);
  for (let i = 0; i < 6; i++) {
    clock.advance(1);
    await output.append(Buffer.alloc(600_000), true);
  }
  output.close();
  const { size, mode } = statSync(settings.path);
  assert.deepEqual([readdirSync(folder).length, size, mode & 0o777], [3, 600_000, 0o600]);
  for (const path of [folder, join(settings.path, 'below')]) {
    assert.throws(() => checkAuditOutput({ ...settings, path }, clock), /open --audit-log-path/);
  }
});
