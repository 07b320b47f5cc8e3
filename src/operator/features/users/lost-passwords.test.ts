import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { Person } from '../../../../test/sim/operator/person.ts';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../../base/random.ts';
import { conditionIn } from '../../api/conditions.ts';

const secrets = { root: 'main-root', 'etcd-ts-operator': 'main-operator-user' };

const losses: Readonly<Record<string, (world: World, secret: string) => void>> = {
  deleted: ({ api }, secret) => api.delete('Secret', secret),
  overwritten: ({ api }, secret) => api.putPassword(secret, `older ${secret}`),
};

async function secured(loginKind: 'password' | 'certificate') {
  const world = new World(clusterOf({ size: 1, auth: { enabled: true } }), seededRandom(1));
  const operator = new Operator(world, { loginKind });
  await operator.settle();
  /** Resolves to whether any of the passes reported a stall. */
  const runPasses = async (): Promise<boolean> => {
    let hasStalled = false;
    for (let pass = 0; pass < 10; pass += 1) {
      world.tick(15_000);
      await operator.pass();
      assert.ok(world.auth.isEnabled);
      hasStalled ||= conditionIn(world.cluster.status, 'Stalled')?.status === 'True';
    }
    return hasStalled;
  };
  return { world, operator, runPasses };
}

function assertRepaired({ api, auth, cluster, violations }: World): void {
  for (const [name, secret] of Object.entries(secrets))
    assert.ok(auth.isRoot({ name, password: api.passwordIn(secret) ?? '' }), name);
  assert.deepEqual([conditionIn(cluster.status, 'Ready')?.status, violations], ['True', []]);
}

for (const loginKind of ['password', 'certificate'] as const) {
  for (const [what, lose] of Object.entries(losses)) {
    test(`a running operator repairs both Secrets when they are ${what} (${loginKind})`, async () => {
      const { world, runPasses } = await secured(loginKind);
      for (const secret of Object.values(secrets)) lose(world, secret);
      // The restart ends the operator's token.
      world.kill('main-0');
      assert.equal(await runPasses(), false);
      assertRepaired(world);
    });

    test(`a new operator stalls until the reset when both are ${what} (${loginKind})`, async () => {
      const { world, operator, runPasses } = await secured(loginKind);
      for (const secret of Object.values(secrets)) lose(world, secret);
      operator.kill();
      await runPasses();
      const { status } = world.cluster;
      assert.deepEqual(
        [
          status?.phase,
          conditionIn(status, 'Ready')?.status,
          conditionIn(status, 'Stalled')?.reason,
        ],
        ['Degraded', 'False', 'OperatorRefused'],
      );
      assert.match(
        conditionIn(status, 'AuthReady')?.message ?? '',
        what === 'deleted' ? /main-root is missing. If you know/ : /Put root's password into/,
      );
      const person = new Person(world, 'when stalled');
      person.follow();
      assert.deepEqual([...person.typed], ['reset-root']);
      await runPasses();
      assertRepaired(world);
    });

    test(`a new operator needs no help when one is ${what} (${loginKind})`, async () => {
      const { world, operator, runPasses } = await secured(loginKind);
      for (const secret of Object.values(secrets)) {
        lose(world, secret);
        operator.kill();
        assert.equal(await runPasses(), false);
        assertRepaired(world);
      }
    });
  }
}

test("the operator's user gets back a role that was revoked by hand", async () => {
  const { world, runPasses } = await secured('password');
  const password = world.api.passwordIn('main-operator-user');
  world.auth.setUser('etcd-ts-operator', { password, roles: [] });
  assert.equal(await runPasses(), false);
  assertRepaired(world);
});

test('a cluster whose manifest and status lack its authentication says that the operator is refused', async () => {
  // With a certificate the operator may read each member's status, so no report shows the refusal.
  const { world, operator, runPasses } = await secured('certificate');
  world.change({ auth: null });
  for (const secret of Object.values(secrets)) world.api.delete('Secret', secret);
  world.makeAgain();
  world.cluster = { ...world.cluster, status: undefined };
  operator.kill();
  await runPasses();
  await runPasses();
  assert.equal(conditionIn(world.cluster.status, 'AuthReady')?.reason, 'OperatorRefused');
});
