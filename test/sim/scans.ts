/** `etcd-ts top` looks at members, whatever happens to their stores meanwhile. */
import { methods } from '../../src/etcd/proto/generated/descriptors.ts';
import type { SpaceReport } from '../../src/etcd/proto/generated/etcdtspb.ts';
import { Client } from './client.ts';
import type { Cluster, Node } from './cluster.ts';

const { Space, Traffic } = methods.Top;

export async function keepScanning(cluster: Cluster, until: { readonly isRunning: boolean }) {
  const { world, plan } = cluster;
  const client = new Client(cluster);
  while (until.isRunning) {
    await client.call(world.pick(cluster.nodes), Traffic, {});
    await Promise.all(cluster.nodes.map((node) => scan(cluster, client, node)));
    await world.sleep(world.between(0, 1) * plan.electionMs);
  }
}

/** At rest a scan must have the model's history too. Returns what is still lacking. */
export async function checkScans(cluster: Cluster): Promise<string | undefined> {
  const client = new Client(cluster);
  const model = cluster.oracle.catchUp();
  const live = (revision: number): number => model.liveAt(revision, '\0', '\0').length;
  const kept = live(model.compacted) + model.changes(model.compacted + 1).length;
  for (const node of cluster.nodes) {
    // The first call may only find out that it needs a login.
    const report = (await scan(cluster, client, node)) ?? (await scan(cluster, client, node));
    const [found, expected] = [report?.total?.historyVersions, kept - live(model.current)];
    if (found !== expected) return `${node.name} counts ${found} old versions, not ${expected}`;
  }
  return undefined;
}

/** A key that did not change during a scan must be in it once; no key may be made up. */
async function scan(
  { world, oracle }: Cluster,
  client: Client,
  node: Node,
): Promise<SpaceReport | undefined> {
  const answer = await client.call(node, Space, { fresh: true });
  if (answer instanceof Error) return undefined;
  const { report } = answer;
  if (report === undefined) return undefined;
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
    world.violate(
      `a scan of ${node.name} from revision ${report.firstRevision} is ${others} keys off`,
    );
  }
  if (changed.size > 0) world.count('scan beside writes');
  return report;
}
