import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { DnsServer } from '../../../test/support/network/dns-server.ts';
import { until } from '../../../test/support/until.ts';
import { NameLookup } from './name-lookup.ts';

type Files = Partial<Record<'hosts' | 'resolv.conf' | 'nsswitch.conf', string>>;

/** The name server knows `known`, and never answers for names that begin with `dead`. */
async function machine(t: TestContext, known: readonly string[], files: Files = {}) {
  /** The names in the order asked. A repetition has the id of its question, and is left out. */
  const asked = new Map<string, string>();
  const records = { all: known.map((host) => ({ host, port: 0 })) };
  const server = await DnsServer.start(records, (name, isForIpv4, id) => {
    if (isForIpv4) asked.set(`${id} ${name}`, name);
    return !name.startsWith('dead');
  });
  t.after(() => server[Symbol.asyncDispose]());
  const clock = new ManualClock();
  const inLibrary: string[] = [];
  const lookup = new NameLookup({
    clock,
    servers: [server.address],
    isLinux: true,
    readSettings: (file) => ({ 'resolv.conf': 'search .', ...files })[file] ?? '',
    askCLibrary: (name) => {
      inLibrary.push(name);
      return name === 'printer.local' ? Promise.resolve(['10.0.0.7']) : new Promise(() => {});
    },
  });
  return { lookup, clock, inLibrary, asked: () => [...asked.values()] };
}

test('silent names hold up no other, and each is asked for once at a time', async (t) => {
  const { lookup, clock, asked, inLibrary } = await machine(t, ['alive'], {
    'nsswitch.conf': 'hosts: files dns myhostname',
  });
  const dead = Array.from({ length: 20 }, (_, at) => `dead${at}`);
  const dials = [...dead, ...dead, ...dead].map((name) =>
    assert.rejects(lookup.addresses(name), { message: `lookup ${name}: i/o timeout` }),
  );
  assert.deepEqual(await lookup.addresses('alive'), ['127.0.0.1']);
  await until('all are asked for', () => asked().length > dead.length);
  assert.deepEqual(asked().toSorted(), ['alive', ...dead].toSorted());
  clock.advance(5_000);
  await Promise.all(dials);
  assert.deepEqual(inLibrary, []);
  assert.equal(clock.timerCount, 0);
});

test('a failure is not remembered', async (t) => {
  const { lookup, asked } = await machine(t, []);
  for (const _ of [1, 2]) {
    await assert.rejects(lookup.addresses('gone'), { message: 'lookup gone: no such host' });
  }
  assert.deepEqual(asked(), ['gone', 'gone']);
});

test('search domains and ndots decide the order of questions', async (t) => {
  const { lookup, asked } = await machine(t, ['m0.peers.db.svc.local', 'a.b.c'], {
    'resolv.conf': '# a pod\nsearch old\nsearch db.svc.local svc.local.\noptions ndots:2 edns0\n',
  });
  await lookup.addresses('m0.peers');
  await lookup.addresses('a.b.c');
  await lookup.addresses('m0.peers.db');
  await assert.rejects(lookup.addresses('m0.peers.'));
  assert.deepEqual(asked(), [
    'm0.peers.db.svc.local',
    'a.b.c',
    'm0.peers.db',
    'm0.peers.db.db.svc.local',
    'm0.peers.db.svc.local',
    'm0.peers',
  ]);
});

test('the hosts file comes first, in both directions, and is read anew', async (t) => {
  const files = { hosts: '::1 Both\n10.0.0.1 m1 both. # m2\n' };
  const { lookup, clock, asked } = await machine(t, ['m2'], files);
  assert.deepEqual(await lookup.addresses('BOTH'), ['10.0.0.1', '::1']);
  assert.deepEqual(await lookup.names('10.0.0.1'), ['m1', 'both']);
  assert.deepEqual(await lookup.addresses('m2'), ['127.0.0.1']);
  assert.deepEqual(await lookup.addresses('[fd00::1]'), ['fd00::1']);
  files.hosts = '10.0.0.2 m1';
  clock.advance(5_000);
  assert.deepEqual(await lookup.addresses('m1'), ['10.0.0.2']);
  assert.deepEqual(asked(), ['m2']);
});

test('other sources are asked last, and a name never holds two threads', async (t) => {
  const { lookup, clock, inLibrary } = await machine(t, ['alive'], {
    'nsswitch.conf': 'hosts: files mdns4_minimal [NOTFOUND=return] dns',
  });
  assert.deepEqual(await lookup.addresses('alive'), ['127.0.0.1']);
  assert.deepEqual(await lookup.addresses('printer.local'), ['10.0.0.7']);
  for (const _ of [1, 2]) {
    let failure: unknown;
    lookup.addresses('stuck').catch((error: unknown) => (failure = error));
    await until('the lookup has ended', async () => {
      await turns();
      if (inLibrary.includes('stuck')) clock.advance(5_000);
      return failure !== undefined;
    });
    assert.match(String(failure), /lookup stuck: i\/o timeout/);
  }
  assert.deepEqual(inLibrary, ['printer.local', 'stuck']);
});
