/** What the plugin prints for the statuses that the operator writes in its simulation. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../test/sim/operator/operator.ts';
import { Person } from '../../test/sim/operator/person.ts';
import { FakeApiServer } from '../../test/support/operator/fake-api-server.ts';
import { clusterOf } from '../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../base/random.ts';
import { processInput } from '../command-support/terminal/input.ts';
import { resources } from '../operator/kubernetes-client/resources.ts';
import { memberLabels } from '../operator/resources/labels.ts';
import { runPluginIn } from './plugin.ts';

/** Three members with local volumes, each on a node of its own. */
async function formed(spec = {}) {
  const world = new World(clusterOf({}), seededRandom(1));
  while (world.nodes.all.size < 4) world.nodes.add({});
  world.change({ storageSpec: { storageClassName: 'local' }, ...spec });
  const operator = new Operator(world);
  await operator.settle();
  const nodeOf = (name: string) =>
    world.nodes.all.get(world.pods.get(name)?.nodeName ?? '') ?? assert.fail();
  const wait = async (minutes: number) => {
    for (let pass = 0; pass < minutes * 2; pass += 1) {
      world.tick(30_000);
      await operator.pass();
    }
  };
  return { world, nodeOf, wait };
}

async function plugin(world: World, line: string): Promise<string> {
  const api = Object.assign(new FakeApiServer(), { log: async () => '' });
  const namespace = 'db';
  const stored = {
    metadata: { namespace, name: 'main' },
    spec: world.manifest,
    status: { ...world.cluster.status, observedGeneration: 1 },
  };
  api.store(resources.etcdCluster, stored);
  for (const [name, pod] of world.pods) {
    const object = {
      metadata: { namespace, name: `${name}-0`, labels: memberLabels(world.cluster, name) },
      status: {
        conditions: [{ type: 'Ready', status: world.isReady(pod) ? 'True' : 'False' }],
      },
    };
    api.store(resources.pod, object);
  }
  const said: unknown[] = [];
  const write = (text: unknown) => void said.push(text);
  const output = {
    lines: (all: Iterable<unknown>) => void said.push(...all),
    raw: write,
    complaint: write,
  };
  const terminal = {
    output,
    input: processInput,
    clock: world.clock,
    environment: {},
    isInteractive: false,
  };
  const open = async () => ({
    api,
    namespace,
    context: 'lab',
    forward: () => assert.fail(),
    exec: () => assert.fail(),
  });
  await runPluginIn(terminal, open, line.split(' '));
  return said.join('\n');
}

async function attention(world: World, flags = ''): Promise<string> {
  const screen = await plugin(world, `status${flags}`);
  return /Needs attention\n((?: .*\n?)*)/.exec(screen)?.[1] ?? '';
}

test('two dead nodes are one problem each, with the command first, also once overdue', async () => {
  const { world, nodeOf, wait } = await formed();
  const dead = ['main-1', 'main-2'].map(nodeOf);
  for (const node of dead) world.nodes.powerOff(node, Infinity);
  world.tick(60_000);
  assert.match(await plugin(world, 'status'), /^db\/main: the status is stale \(it was: Healthy/);
  for (const minutes of [2, 11]) {
    await wait(minutes);
    const text = await attention(world, ' --context lab');
    assert.match(text, /^ {2}- If the node is permanently lost: kubectl delete --context=lab node/);
    for (const { name } of dead)
      assert.equal(text.split(`node ${name} has not responded`).length, 2, text);
    assert.match(
      await plugin(world, 'recover -y'),
      /offers no recovery.*\n- .*kubectl delete node/,
    );
  }
});

test('a drained node with a local volume is named at once, with both ways out', async () => {
  const { world, nodeOf, wait } = await formed();
  const node = nodeOf('main-1');
  node.cordon = { isDrain: true, untilMs: Infinity };
  await wait(2);
  const text = await attention(world);
  assert.match(
    text,
    new RegExp(`^.*kubectl uncordon ${node.name}\n.*kubectl etcd replace main main-1`),
  );
  assert.doesNotMatch(text, /add a node|Unschedulable/);
  // Only the first of the two is typed; the enumeration tries the replacement.
  const { status = assert.fail() } = world.cluster;
  world.cluster = {
    ...world.cluster,
    status: { ...status, remedies: status.remedies?.slice(0, 1) },
  };
  new Person(world).follow(true);
  await wait(5);
  assert.deepEqual([world.cluster.status?.phase, nodeOf('main-1')], ['Healthy', node]);
});

test('the loss of every volume is one problem, and its members are Lost', async () => {
  const { world, wait } = await formed();
  for (const name of ['main-0', 'main-1', 'main-2']) world.loseVolume(name);
  await wait(1);
  const text = await attention(world);
  assert.match(text, /^.*spec.restore.*\n +Why: no member has usable data/);
  assert.doesNotMatch(text, /describe pod|spec.image/);
  assert.equal((await plugin(world, 'status')).match(/^ +main-\d\S* +\S+ +Lost /gm)?.length, 3);
});

test('a full store is one problem', async () => {
  const { world, wait } = await formed();
  world.store.isOutgrown = true;
  await wait(1);
  const text = await attention(world);
  assert.match(text, /^.*etcd top .*\n.* -- compact \d+\n.*raise spec\.storageSpec/);
  assert.equal(text.match(/NOSPACE/g)?.length, 1);
});

test('a lock-out is one problem, also while it holds an operation up', async () => {
  const { world, wait } = await formed({ auth: { enabled: true } });
  for (const [name, user] of world.auth.users)
    world.auth.setUser(name, { ...user, password: 'other' });
  for (const size of [3, 5]) {
    world.set('size', size);
    await wait(11);
    const text = await attention(world);
    assert.match(text, /^.*kubectl etcd reset-root main/);
    assert.equal(text.match(/rejects the operator/g)?.length, 1, text);
  }
});

test('a hibernated cluster waits for no repair', async () => {
  const { world, wait } = await formed();
  world.set('hibernate', true);
  await wait(8);
  assert.equal(world.cluster.status?.queuedOperations, undefined);
  assert.equal(
    await attention(world),
    '  - To start them: kubectl etcd wake main -n db\n    Why: all members are stopped\n',
  );
});

test('warnings are judged by their reasons, and their commands get the context', async () => {
  const { world } = await formed();
  const status = world.cluster.status ?? assert.fail();
  const full = { status: 'False', reason: 'AlarmNoSpace', message: 'the store is full' } as const;
  const remedies = [{ action: 'To go back', command: 'kubectl etcd restore main --latest' }];
  const warningDetails = [
    { reason: 'AlarmNoSpace', message: 'worded anew' },
    { reason: 'ForeignObject', message: 'member main-0: alarm NOSPACE' },
    { reason: 'EarlierBackups', message: 'it began empty', remedies },
  ];
  const conditions = status.conditions.map((one) =>
    one.type === 'Available' ? { ...one, ...full } : one,
  );
  const warnings = warningDetails.map(() => 'a sentence');
  world.cluster = { ...world.cluster, status: { ...status, conditions, warnings, warningDetails } };
  const screen = await plugin(world, 'status --context=lab');
  assert.doesNotMatch(screen, /worded anew|a sentence/);
  assert.match(screen, /- member main-0: alarm NOSPACE/);
  assert.match(screen, /- To go back: kubectl etcd restore --context\S* ?lab .*\n +Why: it began/);
});

test('a damaged member is named with its finding, and later its kept volume', async () => {
  const { world, wait } = await formed();
  world.findings.strike(...world.members.slice(1, 2));
  await wait(1);
  assert.equal((await attention(world)).split('a record of main-1 is damaged').length, 2);
  await wait(15);
  assert.match(
    await attention(world),
    /kubectl delete pvc -n db data-main-1\n.*a record of main-1 is damaged/,
  );
});

test('members that are all damaged are shown with the steps of a salvage, and none may lead', async () => {
  const { world, wait } = await formed();
  world.findings.strike(...world.members);
  await wait(1);
  const text = await attention(world, ' --context lab');
  assert.match(text, /step 3: .*kubectl exec --context=lab .* db surgery rebuild-derived/);
  for (const { name } of world.members)
    assert.equal(text.split(`a record of ${name} is damaged`).length, 2, text);
  assert.match(
    await plugin(world, 'move-leader main main-1'),
    /main-1 cannot lead: its store is damaged/,
  );
});
