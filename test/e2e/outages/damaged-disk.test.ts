/** A bit flips on the leader's volume while an application writes, and then on an only member's. */
import assert from 'node:assert/strict';
import type { V1Pod } from '@kubernetes/client-node';
import { Application, kubectlEtcd, missingApplication } from '../application.ts';
import { command, installOperator, kubectl, makeNamespace, until } from '../kubernetes.ts';
import { story } from '../story.ts';
import { isReady, TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-damaged-disk');
const here = ['-n', cluster.namespace];
const application = new Application(cluster, '-lease-seconds=10');
const step = story();
const skip = missingApplication;

async function asRoot<T>(pod: V1Pod, body: Parameters<typeof cluster.askOne<T>>[0]): Promise<T> {
  return await cluster.askOne(body, () => cluster.rootClient(pod));
}

/** Stores a value, and changes one bit of it in the store's file, for the next walk to find. */
async function flipBit(pod: V1Pod, key: string): Promise<void> {
  const value = `value-of-${key}`;
  await asRoot(pod, (client) => client.put(key, value));
  const flip = `const dir = '/var/lib/etcd/data/member/state/'; let count = 0;
    for (const name of fs.globSync('**/*.lmdb', { cwd: dir })) {
      const bytes = fs.readFileSync(dir + name), file = fs.openSync(dir + name, 'r+');
      for (let at = 0; (at = bytes.indexOf('${value}', at + 1)) > 0; count += 1)
        fs.writeSync(file, Buffer.of(bytes[at] ^ 1), 0, 1, at);
    }
    console.log(count)`;
  const exec = ['exec', ...here, `${pod.metadata?.name}`, '--', 'node', '-e', flip];
  // The member writes its store behind its log.
  await until('the value is in the file', async () => Number(await kubectl(...exec)) > 0);
}

step(
  'an application writes and holds a lock, with TLS and a login',
  async () => {
    await installOperator();
    await makeNamespace(cluster.namespace);
    await application.install();
    await cluster.declare('EtcdUser', 'app', { roles: ['app'] });
    await cluster.apply({
      size: 3,
      etcdOptions: ['--store-check-interval=5s'],
      tls: { peer: {}, client: { clientCertAuth: true } },
      auth: { enabled: true },
    });
    await cluster.settled(3);
    await application.rollOut('app');
  },
  skip,
);

step(
  "a flipped bit in the leader's volume ends with three healthy members, and fails no call",
  async (t) => {
    const { journal } = application;
    // The application's own member has the most to lose.
    const own = (await cluster.settled(3)).members.find(({ id }) => id === journal.member);
    await kubectlEtcd(cluster, 'move-leader', cluster.name, `${own?.name}`);
    const { member, pod } = await until('its member leads', async () => {
      const leader = await cluster.leader(cluster.rootClient);
      return leader.member.id === journal.member && leader;
    });
    await journal.works();
    const fromMs = Date.now();
    await flipBit(pod, '/first');
    await cluster.without(member.id);
    const { damagedStores = [] } = await cluster.settled(3);
    await journal.works();
    const { length: writes } = journal.timesOf('wrote', fromMs);
    const harm = journal.harm(fromMs);
    t.diagnostic(
      `replaced after ${Date.now() - fromMs} ms: ${writes} writes, ${harm.failedCalls.length} failed calls`,
    );
    t.diagnostic(`writes stalled for ${journal.longestStallMs(fromMs, Date.now())} ms`);
    t.diagnostic(await kubectlEtcd(cluster, 'status', cluster.name));
    assert.deepEqual(harm, { failedCalls: [], locksLost: 0, watchEnds: [], eventsOutOfStep: 0 });
    const values = await cluster.ask((client) => client.get('/first'), cluster.rootClient);
    assert.deepEqual(values, Array(3).fill('value-of-/first'));
    assert.deepEqual(
      damagedStores.map((one) => [one.member, one.keptVolume]),
      [[member.name, member.volume]],
    );
    const kept = await kubectl('get', 'pvc', ...here, '-l', 'etcd-ts.dev/retained=true', '-o=name');
    assert.equal(kept.trim(), `persistentvolumeclaim/${member.volume}`);
    const events = await kubectl('get', 'events', ...here, '--field-selector=reason=StoreDamaged');
    assert.ok(events.includes(`${member.name} has a damaged store: ${damagedStores[0]?.finding}`));
  },
  skip,
);

step(
  'an only member stays ready, and the commands in the status salvage its other keys',
  async (t) => {
    await cluster.patch({ size: 1 });
    await cluster.settled(1);
    const [pod = assert.fail()] = await cluster.pods();
    await flipBit(pod, '/second');
    const { remedies = [], ready } = await cluster.statusWith(
      'the steps',
      (status) => status.remedies?.[0]?.cause === 'StoreDamaged',
    );
    await application.journal.works();
    assert.deepEqual([ready, (await cluster.pods()).map(isReady)], ['1/1', [true]]);
    t.diagnostic(await kubectlEtcd(cluster, 'status', cluster.name).catch(String));
    for (const { command: line } of remedies) {
      t.diagnostic(await command('sh', '-c', line));
      if (line.startsWith('kubectl debug'))
        await kubectl(
          'wait',
          ...here,
          `pod/${/--copy-to=(\S+)/.exec(line)?.[1]}`,
          '--for=condition=Ready',
          '--timeout=2m',
        );
      if (line.includes('"hibernate":true'))
        await cluster.statusWith('no members', ({ phase }) => phase === 'Hibernated');
    }
    await cluster.settled(1);
    const read = (key: string) => cluster.askOne((client) => client.get(key), cluster.rootClient);
    assert.deepEqual([await read('/first'), await read('/second')], ['value-of-/first', undefined]);
  },
  skip,
);
