/** `etcd-ts top` looks at members, whatever happens to their stores meanwhile. */

import { emptyBytes } from '../../src/base/bytes.ts';
import { Space } from '../../src/etcd/api/top/space.ts';
import type { LiveState } from '../../src/etcd/state/live-state.ts';
import { unlessDamaged } from '../../src/proto/errors.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import type { SpaceReport } from '../../src/proto/generated/etcdtspb.ts';
import { Client } from './client.ts';
import type { Cluster, Life } from './cluster.ts';
import type { Process } from './event-queue.ts';

const { Top } = methods;

export async function keepScanning(cluster: Cluster, until: { readonly isRunning: boolean }) {
  const { world, plan } = cluster;
  const client = new Client(cluster);
  const scanners = new Map<Life, Space>();
  while (until.isRunning) {
    await client.call(world.pick(cluster.nodes), Top.Traffic, {});
    for (const { name, life } of cluster.nodes) {
      if (life?.awaitsWalk === true) {
        scanners.delete(life);
        continue;
      }
      if (life?.state === undefined || life.rpcs === undefined || life.state.loading) continue;
      const space = scanners.get(life) ?? slowScanner(cluster, life.process, life.state);
      scanners.set(life, space);
      const request = { prefix: emptyBytes, depth: 0, fresh: true };
      const report = unlessDamaged(() => space.report(request))?.report;
      if (report !== undefined) checkKeys(cluster, name, report as SpaceReport);
    }
    await world.sleep(world.between(0, 1) * plan.electionMs);
  }
}

/** The member's own scans of so few keys end at once. These take as long as in a large store. */
function slowScanner({ world, plan }: Cluster, process: Process, state: LiveState): Space {
  const rest = async (): Promise<void> => {
    const { store } = state.current;
    const { compactRevision } = store;
    await process.sleep(world.between(0, 0.5) * plan.electionMs);
    if (store !== state.current.store) world.count('scan across a snapshot');
    if (store.compactRevision !== compactRevision) world.count('scan across a compaction');
  };
  const clock = { ...process.clock, after: rest };
  return new Space({ store: () => state.current.store, clock, yieldToLoop: rest });
}

/** At rest a scan must have the model's history too. Returns what is still lacking. */
export async function checkScans(cluster: Cluster): Promise<string | undefined> {
  const client = new Client(cluster);
  const model = cluster.oracle.catchUp();
  const live = (revision: number): number => model.liveAt(revision, '\0', '\0').length;
  const kept = live(model.compacted) + model.changes(model.compacted + 1).length;
  for (const node of cluster.nodes) {
    // The first call may only find out that it needs a login.
    await client.call(node, Top.Space, { fresh: true });
    const answer = await client.call(node, Top.Space, { fresh: true });
    const report = answer instanceof Error ? undefined : answer.report;
    if (report !== undefined) checkKeys(cluster, node.name, report);
    const [found, expected] = [report?.total?.historyVersions, kept - live(model.current)];
    if (found !== expected) return `${node.name} counts ${found} old versions, not ${expected}`;
  }
  return undefined;
}

/** A key that did not change during a scan must be in it once; no key may be made up. */
function checkKeys({ world, oracle }: Cluster, name: string, report: SpaceReport): void {
  const model = oracle.catchUp();
  const changes = model.changes(report.firstRevision + 1);
  const changed = new Set(
    changes.filter(({ main }) => main <= report.lastRevision).map(({ key }) => key),
  );
  const steady = model
    .liveAt(report.firstRevision, '\0', '\0')
    .filter(({ key }) => !changed.has(key));
  const others = (report.total?.liveKeys ?? 0) - steady.length;
  if (others < 0 || others > changed.size) {
    world.violate(`a scan of ${name} from revision ${report.firstRevision} is ${others} keys off`);
  }
  if (changed.size > 0) world.count('scan beside writes');
}
