/**
 * Every loss of docs/guides/recovery.md, in a cluster with TLS and users. The operator is restarted
 * before each pass, so it never has a token while there is no leader. A user types what the status
 * says.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { loginKinds } from '../../../../test/sim/operator/members.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { Person } from '../../../../test/sim/operator/person.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import type { ObservedPod } from '../../core/observed.ts';

const secured = { tls: {}, auth: { enabled: true }, maintenance: { nospace: 'Remediate' } };

type Loss = {
  readonly size?: number;
  readonly cause: (world: World) => void;
  /** How many of the former members are members afterwards. */
  readonly staying: number;
  /** The commands that the user had to type. */
  readonly typed?: readonly string[];
};

const recovery = ['recover-quorum', 'accept-data-loss'];
const waiting = (reason: string) => ({ state: 'waiting', reason }) as const;

const losses: Readonly<Record<string, Loss>> = {
  'a volume is gone': { staying: 2, cause: (world) => world.loseVolume('main-1') },
  'a volume is empty': { staying: 2, cause: (world) => world.emptyVolume('main-1') },
  'a volume is unreadable': {
    staying: 2,
    cause: (world) =>
      stop(world, 'main-1', { restartCount: 3, lastOutput: '{"exit-reason":"DamagedData"}' }),
  },
  'a node is gone with its volume': {
    staying: 2,
    cause: (world) => {
      stop(world, 'main-1', { container: waiting('Unschedulable') }, 'node-b');
    },
  },
  'a member crashes at every start': {
    staying: 2,
    cause: (world) => {
      const container = waiting('CrashLoopBackOff');
      stop(world, 'main-1', { container, restartCount: 3, endedMs: world.clock.wallMs() });
    },
  },
  'one store differs from the others': {
    staying: 2,
    cause: (world) => {
      world.store.corrupt = world.pods.get('main-1')?.memberId;
    },
  },
  'a volume is gone, and both passwords were changed by hand': {
    staying: 2,
    typed: ['reset-root'],
    cause: (world) => {
      for (const [name, user] of world.auth.users)
        world.auth.setUser(name, { ...user, password: 'other' });
      world.loseVolume('main-1');
    },
  },
  'all claims are deleted': { staying: 0, cause: (world) => world.deleteClaims() },
  'all nodes restart': { staying: 3, cause: (world) => lose(world) },
  'most volumes are gone': {
    staying: 1,
    typed: recovery,
    cause: (world) => lose(world, 'main-0', 'main-2'),
  },
  'most volumes are gone with their StatefulSets': {
    staying: 1,
    typed: recovery,
    cause: (world) => {
      lose(world, 'main-0', 'main-2');
      for (const name of ['main-0', 'main-2']) world.deleteWorkload(name);
    },
  },
  'most volumes are gone, and one of two survivors is behind': {
    size: 5,
    staying: 1,
    typed: recovery,
    cause: (world) => {
      lose(world, 'main-0', 'main-2', 'main-3');
      const behind = world.volumes.get('main-1') ?? assert.fail('it has no volume');
      behind.index -= 2;
      // Both survivors have started again; the next row has one that is silent.
      for (let tick = 0; tick < 5; tick += 1) world.tick();
    },
  },
  'most volumes are gone, and a survivor is silent': {
    size: 5,
    staying: 1,
    typed: ['retained', ...recovery],
    cause: (world) => {
      lose(world, 'main-0', 'main-2', 'main-3');
      world.tick();
      stop(world, 'main-4', { container: waiting('ContainerCreating') });
    },
  },
  'the second of two volumes is gone, and the status has missed its promotion': {
    size: 2,
    staying: 1,
    typed: recovery,
    cause: (world) => {
      Object.assign(world.cluster.status?.members[1] ?? {}, { isLearner: true });
      lose(world, 'main-1');
    },
  },
  'a volume is gone, and the status has missed the removal of another member': {
    staying: 1,
    typed: ['retained', ...recovery],
    cause: (world) => {
      world.members = world.members.filter(({ name }) => name !== 'main-2');
      lose(world, 'main-1');
    },
  },
  'every volume is gone, and the user waits for advice': {
    staying: 0,
    typed: ['restore'],
    cause: (world) => {
      world.edit({ size: 3, ...secured });
      lose(world, 'main-0', 'main-1', 'main-2');
    },
  },
  'every volume is gone': {
    staying: 0,
    cause: (world) => {
      lose(world, 'main-0', 'main-1', 'main-2');
      const source = { destination: { s3: { bucket: 'backups' } }, name: 'good' };
      const replaces = world.cluster.status?.clusterID;
      world.edit({
        size: 3,
        ...secured,
        restore: { ...source, replaces, serviceAccountName: 'saver' },
      });
    },
  },
};

for (const [name, { size = 3, cause, staying, typed = [] }] of Object.entries(losses)) {
  test(`a cluster with TLS and users comes back when ${name}`, async () => {
    // The kind of login matters only while the operator cannot log in.
    for (const kind of typed.length > 0 ? loginKinds : loginKinds.slice(0, 1)) {
      const world = new World(clusterOf({ size, ...secured }), seededRandom(1));
      const operator = new Operator(world, { loginKind: kind });
      const person = new Person(world);
      await operator.settle();
      const before = world.members.map(({ id }) => id);
      world.savedAuth = world.auth.copy();
      cause(world);
      await operator.settle(person, () => operator.kill());
      const { members } = world;
      assert.deepEqual(
        {
          ready: world.cluster.status?.ready,
          staying: members.filter(({ id }) => before.includes(id)).length,
          isSecured: members.every(({ peerUrl }) => peerUrl.startsWith('https:')),
          hasUsers: world.auth.isEnabled,
          typed: [...person.typed],
          violations: world.violations,
        },
        {
          ready: `${size}/${size}`,
          staying,
          isSecured: true,
          hasUsers: true,
          typed,
          violations: [],
        },
        kind,
      );
    }
  });
}

function missRemoval(world: World): void {
  world.members = world.members.filter(({ name }) => name !== 'main-3');
  world.deleteWorkload('main-3');
  world.loseVolume('main-3');
}

function missPromotion(world: World): void {
  Object.assign(world.cluster.status?.members[1] ?? {}, { isLearner: true });
}

const silence = (world: World) =>
  stop(world, 'main-1', { container: waiting('ContainerCreating') });
const isolate = ({ strains, members }: World) =>
  strains.begin('isolated', members[1]?.id ?? 0n, 900_000);

// In each case main-1 is away for 15 minutes, and is all that the quorum lacks.
for (const [change, state, size, causes] of [
  ['removal', 'silent', 4, [missRemoval, silence]],
  ['removal', 'isolated', 4, [missRemoval, isolate]],
  ['promotion', 'silent', 3, [missPromotion, silence]],
] as const) {
  test(`a locked-out operator that has missed a ${change} gives no ${state} voter up`, async () => {
    for (const loginKind of loginKinds) {
      const world = new World(clusterOf({ size, ...secured }), seededRandom(1));
      await new Operator(world).settle();
      for (const user of world.auth.users.values()) user.password = 'other';
      for (const cause of causes) cause(world);
      world.loseVolume('main-2');
      const [operator, person] = [new Operator(world, { loginKind }), new Person(world)];
      for (let minute = 0; minute < 15; minute += 1) {
        world.tick(60_000);
        await operator.pass();
        person.follow();
      }
      world.kill('main-1');
      await operator.settle(person);
      assert.deepEqual(
        [[...person.typed], world.violations, world.cluster.status?.ready],
        [['reset-root'], [], `${size}/${size}`],
        loginKind,
      );
    }
  });
}

test('the status asks for the peer port only where a recovery waits for the members’ list', async () => {
  for (const loginKind of loginKinds) {
    const world = new World(clusterOf({ size: 4, ...secured }), seededRandom(1));
    await new Operator(world).settle();
    lose(world, 'main-2', 'main-3');
    for (const name of ['main-2', 'main-3']) world.deleteWorkload(name);
    for (let tick = 0; tick < 5; tick += 1) world.tick();
    const [operator, person] = [new Operator(world, { loginKind }), new Person(world)];
    for (let minute = 0; minute < 30; minute += 1) {
      world.tick(60_000);
      await operator.pass();
      person.follow(true);
    }
    await operator.settle(person);
    const first = loginKind === 'no voters, closed port' ? ['open the peer port'] : [];
    assert.deepEqual(
      [[...person.typed], world.violations, world.cluster.status?.ready],
      [[...first, ...recovery], [], '4/4'],
      loginKind,
    );
  }
});

test('a recreated cluster that rejects the operator keeps the member that starts last', async () => {
  const world = new World(clusterOf({ size: 3, ...secured }), seededRandom(1));
  await new Operator(world).settle();
  for (const user of world.auth.users.values()) user.password = 'other';
  world.makeAgain();
  world.cluster = { ...world.cluster, status: undefined };
  const operator = new Operator(world);
  for (let tick = 0; tick < 30; tick += 1) {
    world.admission.quota.pods = tick < 22 ? 2 : 3;
    world.tick();
    await operator.pass();
  }
  assert.deepEqual([world.violations, world.cluster.status?.ready], [[], '3/3']);
});

test('a user that is deleted by hand just after the operator’s new password comes back', async () => {
  const world = new World(clusterOf({ size: 1, ...secured }), seededRandom(1));
  const operator = new Operator(world);
  world.api.apply({ kind: 'EtcdUser', metadata: { name: 'app' }, spec: { clusterRef: 'main' } });
  await operator.settle();
  assert.ok(world.auth.users.has('app'));
  world.api.putPassword('main-operator-user', 'new');
  world.tick(60_000);
  operator.writes.length = 0;
  for (let pass = 0; pass < 5 && !operator.writes.includes('UserChangePassword'); pass += 1)
    await operator.pass();
  assert.ok(operator.writes.includes('UserChangePassword'));
  world.auth.setUser('app', undefined);
  await operator.settle();
  assert.ok(world.auth.users.has('app'));
});

test('a survivor that reaches no other pod is recovered once, since it leads by itself', async () => {
  const world = new World(clusterOf({ size: 3, ...secured }), seededRandom(1));
  await new Operator(world).settle();
  const id = world.pods.get('main-1')?.memberId ?? 0n;
  lose(world, 'main-0', 'main-2');
  world.strains.begin('isolated', id, 600_000);
  const person = new Person(world);
  for (let tick = 0; tick < 100 && world.leader !== id; tick += 1) {
    world.tick();
    await new Operator(world).pass();
    person.follow();
  }
  assert.deepEqual([world.violations, world.recoveries.size, world.leader], [[], 1, id]);
});

/** Every process ends, and these members lose their volumes. */
function lose(world: World, ...names: readonly string[]): void {
  for (const name of Array.from(world.pods.keys())) world.kill(name);
  for (const name of names) world.loseVolume(name);
}

/** The member's process does not run again in this pod. */
function stop(world: World, name: string, symptoms: Partial<ObservedPod>, lostNode = '') {
  const pod = world.pods.get(name) ?? assert.fail('it has no pod');
  Object.assign(pod, { exited: true, memberId: 0n, symptoms });
  Object.assign(
    world.volumes.get(name) ?? {},
    { isDamaged: symptoms.restartCount !== undefined },
    lostNode && { memberId: 0n, affinity: { key: 'kubernetes.io/hostname', value: lostNode } },
  );
}
