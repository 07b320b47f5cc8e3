import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Operator } from '../../../../test/sim/operator/operator.ts';
import { OldWorld } from '../../../../test/sim/operator/takeover-model.ts';
import { seededRandom } from '../../../base/random.ts';

for (const mishap of ['late', 'deposed'] as const) {
  for (const [write, phase] of [
    ['patch StatefulSet', 'Retiring'],
    ['delete Pod', 'GivingBack'],
  ] as const) {
    test(`${write} of a takeover that is ${mishap} fails once another pass has begun`, async () => {
      const options = { kind: 'official', replicas: 3, namespace: 'db', image: 'old' } as const;
      const world = new OldWorld(options, seededRandom(2));
      const confirm = world.clusterId.toString(16);
      world.edit({ size: 3, bootstrap: { adopt: { statefulSetRef: { name: 'old' }, confirm } } });
      let isSent = false;
      const operator = new Operator(world, {
        mishap: (_, call) => {
          const { takeover, operation } = world.cluster.status ?? {};
          const isStop = takeover?.phase === phase && operation?.phase === 'Stopping';
          if (isSent || !isStop || call !== write) return undefined;
          isSent = true;
          return mishap;
        },
      });
      for (let pass = 0; pass < 300; pass += 1) {
        if (isSent) break;
        if (world.cluster.status?.takeover?.phase === 'Held')
          world.set('bootstrap.adopt.giveBack', true);
        world.tick();
        await operator.pass();
      }
      // The gate refuses the stop now, so the operator does not send it again.
      for (const name of world.processes.keys()) world.strains.begin('unseen', name, 60_000);
      await operator.pass();
      operator.flush();
      const arrivals = world.trace.filter((line) => /lands late|a late /.test(line));
      assert.deepEqual([arrivals, world.violations], [[`  a late ${write} is refused`], []]);
    });
  }
}
