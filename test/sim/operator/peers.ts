/** When a manifest without `tls.peer` must have peer TLS, and when it must not get it. */
import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import { conditionIn } from '../../../src/operator/api/conditions.ts';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import type { MemberPlan, MemberTemplate } from '../../../src/operator/core/member-plan.ts';
import type { World } from './cluster-model.ts';
import type { Operator } from './operator.ts';
import { lateWriteMs } from './ports.ts';
import { isWindowClosed } from './updates.ts';

/**
 * A `new` cluster has the default from its start, and an `upgraded` one meets it while it runs.
 * `plain` opts out wherever the manifest says nothing, which is how 0.8.0 behaves.
 */
export type PeerMode = 'plain' | 'new' | 'upgraded';

/** The tests' fixed seeds, all small, ask for the default if they want it. */
export function peerModeOf(seed: number): PeerMode {
  const modes = ['new', 'upgraded', 'new', 'upgraded', 'new', 'plain', 'upgraded'] as const;
  return (seed >= 100_000 && modes[seed % modes.length]) || 'plain';
}

export class Peers {
  /** Whether the operator has the default. */
  hasDefault = false;
  /** Whether the default must keep the port closed: the cluster is new, or has had it closed. */
  isOwed = false;
  /** Whether the cluster has run plain, and nothing of an earlier change is left. */
  #isPlain = false;
  #enabledMs = -Infinity;
  #disabledMs = -Infinity;
  /** The passes that may begin the change. Their writes may land later. */
  readonly #allowed = new Set<number>();
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  /** Before any volume exists, this makes a new cluster. */
  useDefault(operator?: Operator): void {
    const world = this.#world;
    world.trace.push('the operator has peer TLS by default');
    this.hasDefault = true;
    this.isOwed = world.cluster.status === undefined && world.volumes.size === 0;
    world.edit(world.manifest);
    operator?.kill();
  }

  noteManifest(): void {
    const { cluster, clock } = this.#world;
    const { peer, isPeerDisabled } = cluster.spec.tls ?? {};
    if (peer) [this.#enabledMs, this.#isPlain] = [clock.wallMs(), false];
    if (isPeerDisabled) [this.#disabledMs, this.isOwed] = [clock.wallMs(), false];
  }

  tick(): void {
    const { cluster, clock, volumes } = this.#world;
    if (!cluster.status?.clusterID || this.#world.workloads.size === 0) return;
    const isOld = (ms: number) => clock.wallMs() - ms >= lateWriteMs;
    if (this.#isAll('tls') && isOld(this.#disabledMs)) this.isOwed = true;
    const isRecorded =
      (cluster.status.tlsStages?.peer ?? 'plain') !== 'plain' ||
      [...volumes.values()].some(({ hasPeerTls }) => hasPeerTls);
    if (this.#isAll('plain') && !isRecorded && isOld(this.#enabledMs)) this.#isPlain = true;
  }

  /** The first member of a plain cluster that gets certificates must get an update with them. */
  judgePlan(plan: MemberPlan): void {
    const world = this.#world;
    if ((plan.tls?.peer ?? 'plain') === 'plain') return;
    const wasPlain = this.#isPlain;
    [this.#enabledMs, this.#isPlain] = [world.clock.wallMs(), false];
    if (!wasPlain || !this.hasDefault) return;
    const isUpdate = [...world.workloads.values()].every(
      ({ template }) => !isDeepStrictEqual(settingsIn(template), settingsIn(plan)),
    );
    const faults = {
      'without an update': !isUpdate || world.workloads.size === 0,
      'outside a window, or to a cluster that is open for clients': !this.#allowed.has(
        world.seen.at,
      ),
      'in a recovery': plan.recovery !== undefined || plan.restore !== undefined,
    };
    for (const [what, isSo] of Object.entries(faults))
      if (isSo) world.accuse(`gives peer TLS ${what}`);
    if (!world.hasQuorum) world.blame('gives peer TLS without a quorum', 'quorum');
    world.events.push('peer TLS with an update');
  }

  judgeStatus(status: EtcdClusterStatus): void {
    const world = this.#world;
    if (!isWindowClosed(world) && this.isDue) this.#allowed.add(world.seen.at);
    const isSecured = conditionIn(status, 'TLSReady')?.reason === 'Secured';
    if (isSecured && this.#isPlain && this.isDue)
      world.accuse('says Secured while the peer port is open');
  }

  /** Whether the next update must close an open port. */
  get isDue(): boolean {
    const { spec, status } = this.#world.cluster;
    const isProtected = (spec.auth ?? status?.auth)?.enabled || spec.tls?.client !== undefined;
    return isProtected && spec.tls?.peer === undefined && !spec.tls?.isPeerDisabled;
  }

  /** At rest no change is left half done, and the status warns of a port that is still open. */
  checkGoal(): 'plain' | 'tls' {
    const { spec, status } = this.#world.cluster;
    const isFree = spec.tls?.peer === undefined && !spec.tls?.isPeerDisabled && !this.isOwed;
    const isSecured = isFree ? !this.#isAll('plain') : !spec.tls?.isPeerDisabled;
    const stage = isSecured ? 'tls' : 'plain';
    assert.ok(this.#isAll(stage), `the peer ports are not all ${stage}`);
    const warns = status?.warningDetails?.some(({ reason }) => reason === 'PeerPortOpen') === true;
    assert.equal(warns, !isSecured && this.isDue, 'the warning PeerPortOpen');
    return stage;
  }

  #isAll(stage: 'plain' | 'tls'): boolean {
    const { workloads, pods, members } = this.#world;
    const running = [...pods.values()].filter(({ stopping }) => stopping === 0);
    return (
      [...workloads.values(), ...running].every(({ tls }) => (tls?.peer ?? 'plain') === stage) &&
      members.every(({ peerUrl }) => peerUrl.startsWith('https:') === (stage === 'tls'))
    );
  }
}

function settingsIn({ image, etcdOptions, podTemplate, memorySize }: MemberTemplate) {
  return [image, etcdOptions, podTemplate, memorySize];
}
