import assert from 'node:assert/strict';
import { test } from 'node:test';
import { World } from '../../../test/sim/operator/cluster-model.ts';
import { Operator } from '../../../test/sim/operator/operator.ts';
import { WorldPlatform } from '../../../test/sim/operator/platform.ts';
import { clusterOf, podSettings } from '../../../test/support/operator/operator-fixtures.ts';
import { seededRandom } from '../../base/random.ts';
import type { ReplicaStatus } from '../../operator/api/cluster/replica.ts';
import { forecast } from './forecast.ts';
import { withSecrets } from './observe.ts';

const source = { endpoints: ['https://site-a:2379'] };
const replica = (more: object = {}) => ({ replica: { source, ...more } });
const promote = { clusterID: 'c1' };
const restore = { replaces: 'c1', destination: { pvc: { claimName: 'backups' } }, name: 'good' };
const stop = { reason: 'Gap', message: 'it is so' };

/** The forecast in one line. It takes the role from the status, so only that is a replica's. */
async function told(
  role: ReplicaStatus['role'] | 'New' | 'Stopped',
  before: object,
  after: object,
) {
  const world = new World(clusterOf({}), seededRandom(1));
  if (role !== 'New') await new Operator(world).settle();
  const { status, metadata } = world.cluster;
  const withSpec = (spec: object) => ({ ...world.cluster, spec: clusterOf(spec).spec });
  world.cluster = withSpec(before);
  if (status && role !== 'New' && role !== 'Primary') {
    const its = role === 'Stopped' ? 'Replica' : role;
    const recorded = { clusterID: 'c1', role: its, sourceClusterID: 'a1' } as const;
    world.cluster = {
      ...world.cluster,
      status: { ...status, replica: { ...recorded, ...(role === 'Stopped' && { stop }) } },
    };
  }
  const stored = world.cluster;
  const cluster = { ...withSpec(after), metadata: { ...metadata, generation: 2 } };
  const platform = new WorldPlatform(world, {
    read: async (_, work) => work(),
    write: (name) => assert.fail(`the forecast writes: ${name}`),
  });
  const observed = await withSecrets(platform.objects, cluster, platform.snapshot());
  const input = { cluster, observed, nowMs: world.clock.wallMs(), settings: podSettings };
  const { members, writes, dataLoss, refusals, notes } = await forecast(
    input,
    role === 'New' ? undefined : stored,
    async () => undefined,
  );
  const actions = members.map(({ action }) => action).join(' ');
  return [actions, writes, ...dataLoss, ...refusals, ...notes].filter(Boolean).join('; ');
}

for (const [claim, role, before, after, expected] of [
  ['an unchanged replica has no effect', 'Replica', replica(), replica(), /^refused$/],
  [
    'an unchanged promoted cluster has no effect',
    'Promoted',
    replica({ promote }),
    replica({ promote }),
    /^continue$/,
  ],
  ['a former replica is an ordinary cluster', 'Promoted', {}, {}, /^continue$/],
  [
    'a replica scales without its follower',
    'Replica',
    replica(),
    { ...replica(), size: 4 },
    /^join; refused(?!.*follower)/,
  ],
  [
    'a new replica seeds from its source',
    'New',
    {},
    replica(),
    /^start.*; refused; main-0 begins as a copy of https:..site-a.*follower starts/,
  ],
  ['a new cluster with promote waits', 'New', {}, replica({ promote }), /^stop; SourceIsStale/],
  [
    'a planned promotion loses nothing',
    'Replica',
    replica(),
    replica({ promote }),
    /^start; the replica is promoted if[^;]*$/,
  ],
  [
    'a forced promotion may lose data',
    'Replica',
    replica(),
    replica({ promote: { ...promote, force: true } }),
    /^start; .*not arrived are lost; .*clients list again$/,
  ],
  [
    'a stopped replica refuses a planned promotion',
    'Stopped',
    replica(),
    replica({ promote }),
    /^refused; PromotionRefused: .*it has stopped: it is so\. Only if/,
  ],
  [
    'promote for another cluster has no effect',
    'Replica',
    replica(),
    replica({ promote: { clusterID: 'b2' } }),
    /^refused; [^;]*nothing is promoted$/,
  ],
  [
    'reseeds discards the data of a replica',
    'Stopped',
    replica(),
    replica({ reseeds: 'c1' }),
    /^stop.*; refused; all keys.* by a copy of [^;]*; the members stop once a trial seed/,
  ],
  [
    'reseeds with -primary discards writes',
    'Primary',
    {},
    replica({ reseeds: 'c1-primary' }),
    /^stop.*; stop; all keys[^;]*; this cluster takes writes[^;]*; the members stop/,
  ],
  [
    'reseeds with -primary discards those after a promotion',
    'Promoted',
    replica({ promote }),
    replica({ reseeds: 'c1-primary' }),
    /; stop; all keys[^;]*; this cluster takes writes(?!.*stays promoted)/,
  ],
  [
    'reseeds for another cluster has no effect',
    'Replica',
    replica(),
    replica({ reseeds: 'b2' }),
    /^refused; [^;]*does not name this cluster$/,
  ],
  [
    'reseeds that comes back after a promotion has no effect',
    'Promoted',
    replica({ promote }),
    replica({ reseeds: 'c1' }),
    /^continue; .*stays promoted.*reseeds has no effect/,
  ],
  [
    'a replica without spec.replica loses its follower',
    'Replica',
    replica(),
    {},
    /^refused; SourceRemoved.*; the follower stops$/,
  ],
  [
    'a cluster stays promoted without promote',
    'Promoted',
    replica({ promote }),
    replica(),
    /^continue; the cluster stays promoted/,
  ],
  [
    'a cluster stays promoted without spec.replica',
    'Promoted',
    replica({ promote }),
    {},
    /^continue; the follower stops; the cluster stays promoted[^;]*$/,
  ],
  ['a cluster with data refuses spec.replica', 'Primary', {}, replica(), /^continue; NotAReplica/],
  [
    'a replica refuses spec.restore',
    'Replica',
    replica(),
    { ...replica(), restore },
    /^refused; RefusedForReplica: spec.restore/,
  ],
  [
    'a replica refuses an image before 0.8',
    'Replica',
    replica(),
    { ...replica(), version: 'v0.7.0' },
    /^refused; RefusedForReplica: image/,
  ],
  [
    'other endpoints restart the follower',
    'Replica',
    replica(),
    replica({ source: { endpoints: ['b:2379'] } }),
    /^refused; the follower restarts; .*unless they are those of cluster a1$/,
  ],
  [
    'hibernation stops the follower',
    'Replica',
    replica(),
    { ...replica(), hibernate: true },
    /^stop stop stop; stop; the follower stops$/,
  ],
] as const) {
  test(claim, async () => assert.match(await told(role, before, after), expected));
}
