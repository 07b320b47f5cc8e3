/** What befalls the cluster. A fault lasts to the trial's end, unless it says otherwise. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../support/until.ts';
import type { Node, RideCluster } from './cluster.ts';
import type { Firewall } from './firewall.ts';
import type { Service } from './service.ts';

export type Scene = {
  readonly cluster: RideCluster;
  readonly firewall: Firewall;
  readonly service: Service;
  readonly victim: Node;
  /** What the trial ends before it stops the members. */
  readonly running: AsyncDisposableStack;
};

export type Fault = (scene: Scene) => Promise<void> | void;

/** Longer than a member waits before it may drain, and shorter than clients wait for a ping. */
const shortLossMs = 2_700;
/** Twice the leases' TTL. */
const longLossMs = 20_000;
/** The trial goes on without a ready member after this time. */
const readyMsMax = 15_000;
/** The first cuts are too short for a drain, so the later ones still meet clients. */
const flaps = { cutsMs: [1_000, 1_500, 2_000, 3_000], healedMs: 1_500 };
const slowSyncSeconds = 1.5;
const hangSeconds = 3_600;

export async function handOverSixTimes({ cluster }: Scene): Promise<void> {
  for (const role of ['follower', 'witness', 'leader', 'follower', 'witness', 'leader'] as const) {
    await cluster.makeLeader(role);
    await sleep(300);
  }
}

export function shutDown({ service, victim }: Scene): void {
  service.remove(victim.ports);
  void victim.member.kill('SIGTERM');
}

export async function kill({ victim }: Scene): Promise<void> {
  await victim.member.kill('SIGKILL');
}

export function cutFromPeerPorts(scene: Scene): void {
  cutFrom('peer', scene);
}

export function cutFromAllPorts(scene: Scene): void {
  cutFrom('peer', scene);
  cutFrom('client', scene);
}

/** A member receives on the connections that it has dialed, so the victim hears and is not heard. */
export function cutOneWay(scene: Scene): void {
  scene.firewall.cut(portsOfOthers(scene), [scene.victim.ports.peer]);
}

export function flap(scene: Scene): void {
  const flapping = (async () => {
    for (const cutMs of flaps.cutsMs) {
      cutFrom('peer', scene);
      await sleep(cutMs);
      scene.firewall.heal();
      await sleep(flaps.healedMs);
    }
  })();
  scene.running.defer(() => flapping);
}

export function hangDisk({ victim, running }: Scene): Promise<void> {
  return freezeRepeatedly(victim, hangSeconds, running);
}

export async function slowAllDisks({ cluster, running }: Scene): Promise<void> {
  await Promise.all(cluster.nodes.map((node) => freezeRepeatedly(node, slowSyncSeconds, running)));
}

/** Resolves when the quorum is back. */
export async function pauseTwoMembers({ cluster }: Scene): Promise<void> {
  const paused = [cluster.node('leader').member, cluster.node('follower').member];
  for (const member of paused) await member.kill('SIGSTOP');
  await sleep(shortLossMs);
  for (const member of paused) await member.kill('SIGCONT');
}

/**
 * Every member still answers on its client port, and none can serve. Resolves when the partition
 * is over and the Service has an endpoint again.
 */
export async function partitionAllMembers({ cluster, firewall, service }: Scene): Promise<void> {
  const members = cluster.nodes.map(({ ports }) => ports);
  const peerPorts = members.map(({ peer }) => peer);
  firewall.cut(members, peerPorts);
  await sleep(longLossMs);
  firewall.heal();
  // The applications' waits report a cluster that stays away.
  await until('a member is ready', () => !service.isEmpty, { limitMs: readyMsMax }).catch(() => {});
}

function cutFrom(port: 'peer' | 'client', scene: Scene): void {
  const { firewall, victim } = scene;
  const others = portsOfOthers(scene);
  const theirPorts = others.map((ports) => ports[port]);
  firewall.cut(others, [victim.ports[port]]);
  firewall.cut([victim.ports], theirPorts);
}

function portsOfOthers({ cluster, victim }: Scene): readonly Node['ports'][] {
  return cluster.nodes.filter((node) => node !== victim).map(({ ports }) => ports);
}

/**
 * Each thaw lets the waiting sync through. A process that waits for a frozen file system cannot be
 * killed, so a shell thaws it for good when its input closes, which also happens if this process
 * dies.
 */
async function freezeRepeatedly(
  { machine }: Node,
  seconds: number,
  running: AsyncDisposableStack,
): Promise<void> {
  const script = `while fsfreeze --freeze "$0"; do
    (echo); read -t ${seconds}; outcome=$?
    fsfreeze --unfreeze "$0"
    [ $outcome -gt 128 ] || break # Only the timeout has such a status.
  done`;
  const shell = spawn('bash', ['-c', script, machine.folder], { detached: true });
  const ended = once(shell, 'close');
  running.defer(async () => {
    shell.stdin.destroy();
    await ended;
  });
  await Promise.race([once(shell.stdout, 'data'), ended]);
  if (shell.exitCode !== null) throw new Error(`fsfreeze cannot freeze ${machine.folder}`);
}
