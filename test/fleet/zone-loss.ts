/** A zone with one member of every cluster loses power, and is later given up. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isPodReady } from '../../src/operator/kubernetes-client/read-objects.ts';
import { resources } from '../../src/operator/kubernetes-client/resources.ts';
import { nameOf } from './control-plane.ts';
import { type Fleet, holds, type StoredCluster, say } from './fleet.ts';
import { zoneName } from './nodes.ts';
import { meterShares, sayCost } from './rest.ts';

/** The node controller's default `--node-monitor-grace-period`. */
const NODE_GRACE_MS = 50_000;
/** Its default `--kube-api-qps`, at which it marks the pods of silent nodes. */
const MARK_PAUSE_MS = 1_000 / 20;

/** Cuts the zone off, and resolves once every status is true. */
export async function loseZone(fleet: Fleet, zone: number): Promise<void> {
  const requests = fleet.plane.record();
  fleet.standIns.calls.clear();
  const startMs = performance.now();
  fleet.nodes.silence(zone);
  fleet.kubelets.kill(zone);
  const noticed = noticeLater(fleet, zone);
  const flawsOf = (ofNodes: boolean): true | string => {
    const flaws = fleet.all.flatMap((one) => flawOf(fleet, one, zone, ofNodes) ?? []);
    return flaws.length === 0 || `${flaws.length} are not, such as ${flaws[0]}`;
  };
  const seconds = (): string => ((performance.now() - startMs) / 1_000).toFixed(0);
  const shares = meterShares(fleet);
  await fleet.until('every status is true', () => flawsOf(false));
  say(`every status is true ${seconds()} s after the zone lost power`);
  say(shares());
  await fleet.until('every status names the node', () => flawsOf(true));
  say(
    `  and names the node after ${seconds()} s; Kubernetes noticed after ${NODE_GRACE_MS / 1_000}`,
  );
  await noticed;
  sayCost(fleet, requests());
}

/**
 * Deletes the zone's Nodes, and with them a volume of every cluster, and adds a new zone. Resolves
 * once `count` clusters of stand-ins have a new voter.
 */
export async function replaceZone(fleet: Fleet, zone: number, count: number): Promise<void> {
  const requests = fleet.plane.record();
  fleet.standIns.calls.clear();
  const startMs = performance.now();
  const pods = fleet.kubelets.podsIn(zone);
  await fleet.nodes.addZone(4);
  await fleet.nodes.deleteZone(zone);
  for (const pod of pods) fleet.workloads.podChanged(pod);
  await fleet.until(`${count} clusters are repaired`, () => {
    const repaired = [...fleet.standIns.clusters.values()].filter((one) => one.promotions > 0);
    return repaired.length >= count || `${repaired.length} are`;
  });
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(0);
  say(`${count} clusters are repaired ${seconds} s after the zone's Nodes were deleted`);
  say(`  at most ${fleet.standIns.learnersMax} copied data at once`);
  sayCost(fleet, requests());
}

/** Says where a status differs from the truth. Only stand-ins tell which survivor leads. */
function flawOf(fleet: Fleet, cluster: StoredCluster, zone: number, ofNodes: boolean) {
  const { namespace } = nameOf(cluster);
  const { members = [], readyReplicas, leaderID } = cluster.status ?? {};
  const isLost = (one: (typeof members)[number]): boolean => one.zone === zoneName(zone);
  const leader = fleet.standIns.clusters.get(namespace)?.leader.toString(16) ?? leaderID;
  const claims = {
    'two ready members': readyReplicas === 2,
    "each member's health": members.every((one) => one.isHealthy !== isLost(one)),
    'the leader': leaderID === leader && members.some((one) => one.id === leader && !isLost(one)),
    Available: holds(cluster, 'Available'),
    Degraded: holds(cluster, 'Degraded'),
    'the cause': !ofNodes || members.some((one) => isLost(one) && one.cause === 'Node'),
  };
  const lacking = Object.entries(claims).flatMap(([what, isTrue]) => (isTrue ? [] : what));
  return lacking.length === 0 ? undefined : `${namespace}, which lacks ${lacking.join(', ')}`;
}

/** Stands in for the node controller. */
async function noticeLater({ nodes, kubelets, plane }: Fleet, zone: number): Promise<void> {
  await sleep(NODE_GRACE_MS);
  await nodes.markUnreachable(zone);
  for (const { namespace, name } of kubelets.podsIn(zone).map(nameOf)) {
    const pod = kubelets.pods.get(namespace, name);
    if (pod === undefined || !isPodReady(pod)) continue;
    const conditions = pod.status?.conditions?.map((one) =>
      one.type === 'Ready' ? { ...one, status: 'False', lastTransitionTime: new Date() } : one,
    );
    await Promise.all([
      plane.client.mergePatch(resources.pod, nameOf(pod), { status: { conditions } }, 'status'),
      sleep(MARK_PAUSE_MS),
    ]);
  }
}
