/**
 * Kills the operator after each write of a replacement and of a recovery, one run per write. Its
 * successor knows only the stored status and what it observes. The world model reports every
 * dangerous action.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf, inputOf, startMs } from '../../../test/support/operator/operator-fixtures.ts';
import { World } from '../../../test/support/operator/operator-world.ts';
import { seededRandom } from '../../base/random.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { recoverAnnotation } from '../features/recovery/spec.ts';
import { reconcile } from './reconcile.ts';

type Loss = {
  readonly size: number;
  readonly cause: (world: World) => void;
  /** Actions that the repair must include. */
  readonly actions: readonly string[];
  readonly recoveries: number;
};

const rejoin = ['delete-member', 'add-learner', 'ensure-volume', 'ensure-member', 'promote-member'];

const losses: Readonly<Record<string, Loss>> = {
  'a lost volume': {
    size: 3,
    cause: (world) => world.loseVolume('main-1'),
    actions: ['remove-member', ...rejoin],
    recoveries: 0,
  },
  'an emptied volume': {
    size: 3,
    cause: (world) => world.emptyVolume('main-1'),
    actions: ['remove-member', 'delete-volume', ...rejoin],
    recoveries: 0,
  },
  'a lost majority': {
    size: 5,
    cause: (world) => {
      for (const name of ['main-0', 'main-2', 'main-3']) world.loseVolume(name);
    },
    actions: ['retain-volume', ...rejoin],
    recoveries: 1,
  },
};

for (const [name, loss] of Object.entries(losses)) {
  test(`${name} is repaired, whichever write the operator is killed after`, (t) => {
    const writes = repair(loss, 0, 0);
    for (const kind of loss.actions) assert.ok(writes.includes(kind), `no ${kind}`);
    for (let count = 1; count <= writes.length; count += 1) {
      // The successor starts either at once or after Kubernetes and etcd have moved on.
      for (const downTicks of [0, 10]) {
        assert.deepEqual(repair(loss, count, downTicks).slice(0, count), writes.slice(0, count));
      }
    }
    t.diagnostic(`killed after each of ${writes.length} writes`);
  });
}

/** Causes the loss, checks the repaired cluster and returns the operator's writes. */
function repair(loss: Loss, killAfter: number, downTicks: number): readonly string[] {
  const loop = new Loop(loss.size);
  const { world } = loop;
  loop.settle(0, 0);
  const { committed, clusterId } = world;
  loss.cause(world);
  world.tick();
  const writes = loop.settle(killAfter, downTicks);
  const at = `killed after ${writes.slice(0, killAfter).join()}`;
  const { status } = loop.cluster;
  assert.deepEqual(world.violations, [], at);
  assert.equal(status?.ready, `${loss.size}/${loss.size}`, at);
  assert.equal(status.clusterID, clusterId.toString(16), at);
  assert.deepEqual([world.members.length, world.workloads.size], [loss.size, loss.size], at);
  assert.equal(world.recoveries.size, loss.recoveries, at);
  assert.equal(world.volumes.size, loss.size + loss.recoveries, at);
  const reported = status.recovery?.dataLoss?.raftIndex;
  assert.equal(reported, loss.recoveries === 0 ? undefined : committed, at);
  return writes;
}

class Loop {
  readonly world: World;
  cluster: EtcdCluster;
  #nowMs = startMs;

  constructor(size: number) {
    this.cluster = clusterOf({ size, maintenance: { nospace: 'Remediate' } });
    this.world = new World(this.cluster, seededRandom(1));
  }

  /** Runs passes until the cluster is Healthy. A `killAfter` of 0 never kills the operator. */
  settle(killAfter: number, downTicks: number): readonly string[] {
    const writes: string[] = [];
    for (let pass = 0; pass < 200; pass += 1) {
      let ticks = 1;
      for (const write of this.#pass()) {
        if (writes.push(write) !== killAfter) continue;
        ticks = downTicks;
        break;
      }
      if (this.cluster.status?.phase === 'Healthy') return writes;
      this.#nowMs += ticks * 5_000;
      for (; ticks > 0; ticks -= 1) this.world.tick();
    }
    return assert.fail(`the cluster does not settle: ${writes.join()}`);
  }

  /** Yields after each write. A user confirms a recovery as soon as the status asks for it. */
  *#pass(): Generator<string> {
    const observed = this.world.observe(() => false);
    const { status, actions } = reconcile(inputOf(this.cluster, observed, this.#nowMs));
    const word = status.recovery?.quorumLoss?.confirmation;
    const confirmed = word === undefined ? {} : { annotations: { [recoverAnnotation]: word } };
    this.cluster = {
      ...this.cluster,
      status,
      metadata: { ...this.cluster.metadata, ...confirmed },
    };
    yield 'status';
    for (const action of actions) {
      if (!this.world.execute(action)) return;
      if (action.kind !== 'emit-event') yield action.kind;
    }
  }
}
