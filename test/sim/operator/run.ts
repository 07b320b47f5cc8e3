/**
 * One seed of the operator's simulation. It draws size, storage, TLS, users, backups, nodes and
 * admission, and changes them among faults, failing calls and kills of the operator.
 *
 * The operator must never do anything dangerous (cluster-model.ts) or say anything untrue
 * (truth.ts). Once the faults stop, a person who types what the status says (person.ts) must be
 * enough to reach the goal (goal.ts). One more change must then do what `kubectl etcd diff` says
 * (forecasts.ts).
 * At last, fields are removed from the manifest (reverts.ts), and the goal must be reached again.
 */
import assert from 'node:assert/strict';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { readEtcdBackup } from '../../../src/operator/api/backup/etcd-backup.ts';
import { isoSeconds } from '../../../src/operator/api/conditions.ts';
import { replaceAnnotation } from '../../../src/operator/core/operations/remedy.ts';
import { type Requester, requester } from '../../../src/operator/core/operations/request.ts';
import type { Feature } from '../../../src/operator/feature.ts';
import { operatorFeatures } from '../../../src/operator/reconcile.ts';
import { clusterOf } from '../../support/operator/operator-fixtures.ts';
import { accessChanges } from './access.ts';
import { admissionChanges } from './admission.ts';
import { changeAuthorities } from './authorities.ts';
import { World } from './cluster-model.ts';
import { isLastBackupSeed } from './copies.ts';
import { chance, KeyedRandom, pick } from './draw.ts';
import { isFindingSeed } from './findings.ts';
import { checkForecast, manifestChanges } from './forecasts.ts';
import { loginKinds } from './members.ts';
import { isPolicySeed } from './network-policies.ts';
import { drawNodes, nodeFault } from './node-faults.ts';
import { type Mishap, type Moment, Operator } from './operator.ts';
import { type PeerMode, peerModeOf } from './peers.ts';
import { Person } from './person.ts';
import type { Plant } from './planted-faults.ts';
import { isQuotaSeed } from './quotas.ts';
import { isReplicaSeed, ReplicaDraws } from './replica-events.ts';
import { checkSafety, comeToRest, traceOf } from './rest.ts';
import { fieldsOf, revert } from './reverts.ts';
import { revisionOf } from './revisions.ts';
import { storageClasses } from './scheduler.ts';
import { hasSparingController } from './stateful-sets.ts';
import { strike, troubles } from './troubles.ts';
import { changeUpdate, oldImage } from './updates.ts';

/** What a seed may have, in per cent of all seeds. */
const traits = {
  memory: 30,
  tls: 35,
  users: 50,
  backups: 60,
  retention: 20,
  stops: 50,
  memberFaults: 85,
  nodeFaults: 65,
  rules: 40,
  rewrites: 30,
  updates: 45,
  strains: 50,
  races: 40,
  automatic: 35,
};
type Trait = keyof typeof traits;

export type RunOptions = {
  /** Gives every seed these traits and no others. */
  readonly only?: readonly Trait[];
  /** Makes each trait but `memory` likelier, so that more faults meet in one seed. */
  readonly isDense?: boolean;
  /** Shuffles the urgency of operations on single members. The goal is then not demanded. */
  readonly isShuffled?: boolean;
  /** Makes the cluster a replica, which a fifth of the fresh seeds are anyway. */
  readonly isReplica?: boolean;
  /** Lets members find damage, as in a third of the fresh seeds. */
  readonly hasFindings?: boolean;
  /** Ends a backup just before each loss of the quorum, as in nearly half of the fresh seeds. */
  readonly hasLastBackup?: boolean;
  /** By default, the fresh seeds draw this, and the others have plain peers. */
  readonly peers?: PeerMode;
  /** Puts a fault into the operator's steps, to show that the checks find it. */
  readonly canary?: Plant;
};

type Restore = {
  readonly replaces: string;
  readonly name: string;
  readonly destination: object;
  readonly timeout: string;
};

type Spec = {
  readonly size: number;
  readonly etcdOptions: readonly string[];
  readonly storageSpec: object;
  readonly maintenance: object;
  readonly placement: object;
  readonly tls?: object | undefined;
  readonly auth?: object | undefined;
  readonly hibernate?: boolean;
  readonly fencedMembers?: readonly string[];
  readonly bootstrap?: { readonly restore: object };
  readonly restore?: Restore | undefined;
};

const destination = { pvc: { claimName: 'backups' } };
const troubledTicks = 150;
/** Resolves to what happened: reasons of events, writes and typed commands. Throws with the trace. */
export async function runSeed(seed: number, options: RunOptions = {}): Promise<readonly string[]> {
  const run = new Run(seed, options);
  const { world, operator, person } = run;
  try {
    await run.trouble();
    if (!options.isShuffled) await run.rest();
    if (!options.isShuffled && options.only === undefined) await run.changeAsForecast();
    if (!options.isShuffled && options.only === undefined) await run.revertFields();
    if (!options.isShuffled) await run.closePeerPort();
  } catch (cause) {
    const flags = `${options.isDense ? ' --dense' : ''}${options.isShuffled ? ' --shuffled' : ''}`;
    const again = `npm run sim:operator -- --seed ${seed}${flags}${options.isReplica ? ' --replica' : ''}`;
    throw new Error(
      `seed ${seed}: ${(cause as Error).message}\n${traceOf(world)}\nagain: ${again}`,
      {
        cause,
      },
    );
  }
  return [...world.events, ...operator.writes, ...person.typed];
}

class Run {
  readonly world: World;
  readonly operator: Operator;
  readonly person: Person;
  readonly #random: KeyedRandom;
  readonly #has: Readonly<Record<Trait, boolean>>;
  /** The clusters that a restore was requested for. */
  readonly #asked = new Set<string>();
  readonly #hasLastBackup: boolean;
  /** Follows from the seed, and takes no draw. */
  readonly #leavesCordonedNodes: boolean;
  /** Draws the fields that wait for clients, and shifts no other draw. */
  readonly #holds: Random;
  readonly #replica: ReplicaDraws | undefined;
  /** The tick at which the operator gets the default peer TLS, if the cluster is older. */
  readonly #upgradeTick: number | undefined;
  readonly #optsOut: boolean;
  #isTroubled = true;

  constructor(seed: number, options: RunOptions) {
    const { only, isDense, isShuffled, canary } = options;
    this.#random = new KeyedRandom(seed);
    this.#holds = seededRandom(seed + 1);
    this.#leavesCordonedNodes = only === undefined && seed % 5 < 2;
    const drawn = Object.entries(traits).map(([name, percent]) => [
      name,
      only?.includes(name as Trait) ?? this.#chance(isDense && name !== 'memory' ? 85 : percent),
    ]);
    this.#has = Object.fromEntries(drawn) as Record<Trait, boolean>;
    const { peers = peerModeOf(seed) } = options;
    this.#optsOut = peers !== 'plain';
    this.#upgradeTick = peers === 'upgraded' ? 10 + (seed % 60) : undefined;
    // The tests' fixed seeds, all small, keep their stories.
    const point = seed >= 100_000 && seed % 4 > 0 && { latest: true };
    const bootstrap = { restore: { destination, name: 'first', ...point } };
    this.world = new World(clusterOf({}), this.#random);
    this.world.aftermath =
      (['nothing', 'nothing', 'unreadable', 'a drill'] as const)[seed % 4] ?? 'nothing';
    this.world.change({
      ...this.#drawSpec(),
      podTemplate: { spec: drawNodes(this.world) },
      recovery: {
        keepDamagedVolumeFor: this.#pick(['5m', '24h']),
        ...(this.#has.automatic && { quorumLoss: { policy: 'Automatic', graceWindow: '30s' } }),
      },
      ...(this.#has.backups && this.#chance(35) && { bootstrap }),
    });
    if (options.isReplica || isReplicaSeed(seed))
      this.#replica = new ReplicaDraws(this.world, seededRandom(seed + 2));
    else if (seed >= 100_000 && seed % 7 === 3) this.world.set('image', oldImage);
    if (isPolicySeed(seed)) this.world.policies.begin(seededRandom(seed + 3));
    if (isQuotaSeed(seed)) this.world.quotas.begin(seededRandom(seed + 4));
    this.#hasLastBackup = options.hasLastBackup ?? isLastBackupSeed(seed);
    if (options.hasFindings || isFindingSeed(seed))
      this.world.findings.begin(seededRandom(seed + 5));
    if (peers === 'new') this.world.peers.useDefault();
    this.world.isLoadUneven = this.#chance(50);
    // This comes from the seed itself, so that it shifts no other draw.
    this.world.sparesUnreadyPods = hasSparingController(seed);
    this.world.admission.rewrites = this.#has.rewrites;
    if (this.#has.rules && this.#chance(40)) this.#changeAdmission();
    this.person = new Person(this.world);
    const mayChangeTls = this.#has.tls || peers === 'upgraded';
    const features = isShuffled ? shuffled(this.#random) : operatorFeatures;
    this.operator = new Operator(this.world, {
      features: canary?.(features) ?? features,
      // Without a login, only the peer port shows that TLS settings keep the members apart.
      loginKind: this.#pick(loginKinds.filter((one) => !mayChangeTls || !one.endsWith('port'))),
      random: this.#random,
      isUnanswered: () => this.#isTroubled && this.#chance(5),
      mishap: (moment, call) => this.#mishap(moment, call),
      isStale: () => this.#isTroubled && this.#has.races && this.#chance(10),
      hasPassivePod: this.#has.races,
    });
  }

  async trouble(): Promise<void> {
    const { world, operator } = this;
    for (let tick = 0; tick < troubledTicks; tick += 1) {
      if (tick === this.#upgradeTick) world.peers.useDefault(operator);
      const isLeap = this.#has.nodeFaults && this.#chance(12);
      operator.flush(isLeap ? 60_000 : 5_000);
      world.tick(isLeap ? 60_000 : undefined);
      if (this.#has.races && this.#chance(30)) await operator.notice();
      if (this.#has.strains && world.isFormed && this.#chance(5)) {
        const [name, victim] = [this.#pick(Object.keys(troubles)), this.#pick(world.members)];
        strike(world, name, victim, this.#pick([10_000, 60_000, 200_000]));
      }
      if (this.#has.nodeFaults && this.#chance(this.#isWhole ? 15 : 2))
        nodeFault(world, this.#isWhole && world.hasSettled);
      if (this.#has.rules && this.#chance(3)) this.#changeAdmission();
      if (!this.#has.memory && this.#chance(2)) this.#killAny();
      if (this.#chance(5)) this.#changeSpec();
      if (this.#has.memberFaults && this.#chance(1)) this.#askForReplacement();
      if (this.#has.updates && this.#chance(4)) changeUpdate(world);
      if (this.#has.stops && !this.#has.memory && this.#chance(5)) this.#changeStops();
      if (this.#has.users && this.#chance(6)) this.#changeAccess();
      if (this.#has.tls && this.#chance(6)) changeAuthorities(world, this.#random);
      if (this.#has.backups && this.#chance(3)) this.#backUp();
      if (this.#chance(12) && this.#fault() && this.#chance(50)) await operator.notice();
      this.#replica?.tick();
      world.policies.trouble();
      world.quotas.trouble();
      world.findings.trouble();
      const isUnattended = this.#has.automatic && world.cluster.status?.recovery?.quorumLoss;
      if (this.#chance(20) && !isUnattended) this.person.follow(this.#chance(30));
      // A user deletes the trial's Job at an arbitrary point.
      if (this.#chance(3)) world.trials.observed = undefined;
      // After an action the next pass may come before anything else has moved.
      for (let odds = 80; this.#chance(odds); odds = 60) {
        await operator.pass();
        if (operator.result?.outcome.then !== 'act') break;
      }
      checkSafety(world);
    }
  }

  async rest(): Promise<void> {
    const { world, operator } = this;
    this.#isTroubled = false;
    world.trace.push('the faults stop');
    world.isLoadUneven = false;
    world.nodes.calm();
    world.strains.calm();
    world.replica.calm();
    operator.flush();
    // No command corrects an unusable backup: the manifest must name another.
    if (this.#spec.restore?.name !== 'good') this.#correctRestore();
    await comeToRest(world, operator, this.person, { restores: this.#asked.size });
  }

  async changeAsForecast(): Promise<void> {
    const { size, restore, volumeSize } = manifestChanges;
    const ofReplica = this.#replica?.change();
    const first = ofReplica ?? this.#pick(Object.values(manifestChanges));
    // Scaling would race a trial restore or an expansion, whose durations no forecast knows.
    const mayScale = !ofReplica && first !== restore && first !== volumeSize;
    const changes = [first, mayScale && this.#chance(30) ? size : undefined];
    await checkForecast(this.world, this.operator, (world) => {
      for (const change of changes) change?.(world);
      world.quotas.change();
    });
  }

  async revertFields(): Promise<void> {
    const { world } = this;
    // The forecast may have asked for a restore.
    const { restore } = this.#spec;
    if (restore !== undefined) this.#asked.add(restore.replaces);
    for (const path of fieldsOf(world.manifest)) if (this.#chance(25)) revert(world, path);
    await comeToRest(world, this.operator, this.person, { restores: this.#asked.size });
  }

  /** An update of a cluster at rest must bring the peer TLS that is due. */
  async closePeerPort(): Promise<void> {
    const { world } = this;
    if (!world.peers.isDue || world.peers.checkGoal() === 'tls') return;
    // The leaps of this clock would pass a window over.
    world.set('maintenance.windows', undefined);
    world.set('etcdOptions', [...(this.#spec.etcdOptions ?? []), '--max-txn-ops=200']);
    // An application compacts, because an update under an alarm brings no peer TLS.
    const afterPass = () => world.store.compact();
    afterPass();
    await comeToRest(world, this.operator, this.person, { restores: this.#asked.size, afterPass });
    assert.equal(world.peers.checkGoal(), 'tls', 'the update has left the peer port open');
  }

  #chance(percent: number): boolean {
    return chance(this.#random, percent);
  }

  #pick<T>(all: readonly T[]): T {
    return pick(this.#random, all);
  }

  #mishap(moment: Moment, call: string): Mishap | undefined {
    // These writes are few, and the most dangerous when they are late.
    const isRisky =
      moment === 'before write' && (call === 'ensure-member' || call === 'delete-member');
    if (this.#isTroubled && this.#has.races && isRisky && this.#chance(15))
      return this.#pick(['late', 'deposed']);
    if (!this.#isTroubled || !this.#chance(moment === 'before read' ? 0.6 : 5)) return undefined;
    if (!this.#has.races) return this.#pick(['killed', 'failed']);
    if (this.#chance(65)) return this.#pick(['killed', 'failed', 'late', 'deposed']);
    this.world.trace.push('  the world moves on');
    this.world.events.push('change during a pass');
    if (this.#chance(25)) this.#changeSpec();
    else this.world.tick(0);
    return undefined;
  }

  #drawSpec(): Spec {
    const { memory, tls, users, retention } = this.#has;
    const client = {
      allowPlaintext: chance(this.#holds, 30),
      awaitClients: chance(this.#holds, 50),
    };
    const peer = { enabled: false };
    const choices = [undefined, undefined, { peer: {} }, { client }, { peer: {}, client }];
    return {
      size: 1 + this.#random.below(5),
      tls: tls
        ? this.#pick([...choices, ...(this.#optsOut ? [{ peer }, { peer, client }] : [])])
        : undefined,
      auth: users ? { enabled: this.#chance(75) } : undefined,
      maintenance: {
        ...(this.#chance(75) && { nospace: 'Remediate', compaction: { keepWithin: '1h' } }),
        defrag: { freeSpaceAbove: '9' },
      },
      etcdOptions: [`--snapshot-count=${this.#random.below(3)}`],
      placement: {
        replaceAfter: this.#pick(['30s', '2m', '10m', 'Never']),
        rebalance: this.#chance(85),
        ...(this.#leavesCordonedNodes && { moveOffCordonedNodes: true }),
      },
      storageSpec: {
        ...(!memory && { storageClassName: this.#pick(Object.keys(storageClasses)) }),
        medium: memory ? 'Memory' : '',
        volumeSizeRequest: memory ? '8Gi' : `${5 * (1 + this.#random.below(4))}Gi`,
        retentionPolicy: { whenScaled: retention ? 'Retain' : 'Delete', whenDeleted: 'Retain' },
      },
    };
  }

  get #spec(): Spec {
    return this.world.manifest as Spec;
  }

  #edit(change: Partial<Spec>): void {
    this.world.change(change);
  }

  /** Names members of today, of the past and of the future. */
  #changeStops(): void {
    const names = [...this.world.volumes.keys(), 'main-3'];
    const fencedMembers = names.filter(() => this.#chance(30));
    const hibernate = this.#spec.hibernate !== true;
    this.#edit(
      this.#pick([{ hibernate }, { hibernate }, { fencedMembers }, { fencedMembers: [] }]),
    );
  }

  #changeSpec(): void {
    if ((this.#spec.restore?.name ?? 'good') !== 'good' && this.#chance(50))
      return this.#correctRestore();
    const { size, etcdOptions, tls, auth, storageSpec, placement } = this.#drawSpec();
    const changes: Partial<Spec>[] = [{ size }, { etcdOptions }];
    if (this.#has.nodeFaults) changes.push({ placement });
    if (!this.#has.memory) changes.push({ storageSpec });
    if (this.#has.users) changes.push({ auth: chance(this.#holds, 25) ? undefined : auth });
    // A cluster recreated on kept volumes needs certificates if they list https peer URLs.
    if (this.#has.tls && this.world.workloads.size > 0) changes.push({ tls }, { tls }, { tls });
    this.#edit(this.#pick(changes));
  }

  #changeAdmission(): void {
    const name = this.#pick(Object.keys(admissionChanges));
    this.world.trace.push(`admission: ${name}`);
    admissionChanges[name]?.(this.world);
  }

  /** A pod on a claim may end at any time, also in a bootstrap, a rollout or a repair. */
  #killAny(): void {
    const { pods, hasLastingVolumes, trace } = this.world;
    if (pods.size === 0 || !hasLastingVolumes) return;
    const name = this.#pick([...pods.keys()]);
    trace.push(`fault: kill ${name}`);
    this.world.kill(name);
  }

  /** `kubectl etcd replace`, at any time. */
  #askForReplacement(): void {
    if (!this.world.isFormed) return;
    const { id, name } = this.#pick(this.world.members);
    this.world.trace.push(`replace ${name}`);
    this.world.annotate(replaceAnnotation, id.toString(16));
  }

  #changeAccess(): void {
    const name = this.#chance(25) ? 'declare a user' : this.#pick(Object.keys(accessChanges));
    const at = this.#random.below(2);
    this.world.trace.push(`${name} (${at})`);
    accessChanges[name]?.(this.world, at);
  }

  /** An EtcdBackup ends; it fails without a quorum. */
  #backUp(revision?: number): void {
    const { world } = this;
    const isGood = world.hasQuorum && (revision !== undefined || this.#chance(75));
    if (isGood) world.savedAuth = world.auth.copy();
    const time = isoSeconds(world.clock.wallMs());
    const status = {
      phase: isGood ? 'Completed' : 'Failed',
      savedTime: time,
      completionTime: time,
      observedGeneration: 1,
      clusterID: world.clusterId.toString(16),
      conditions: [],
      revision,
    };
    const metadata = { namespace: 'db', name: `backup-${world.nextId()}` };
    const stored = { metadata, spec: { clusterRef: 'main', destination }, status };
    world.backups.push(readEtcdBackup(stored));
    world.trace.push(`${metadata.name} ${status.phase}`);
  }

  #askForRestore(): void {
    const replaces = this.world.cluster.status?.clusterID ?? '';
    const account = this.#chance(40) && { serviceAccountName: 'saver' };
    const name = this.#pick(['good', 'bad', 'spoiled']);
    this.#asked.add(replaces);
    this.#edit({ restore: { replaces, name, destination, timeout: '10m', ...account } });
  }

  /** Names a good backup, or withdraws the restore. A Memory cluster's data went with its members. */
  #correctRestore(): void {
    const { restore } = this.#spec;
    if (restore === undefined) return;
    const isWithdrawn = !this.#has.memory && this.#chance(50);
    this.#edit({ restore: isWithdrawn ? undefined : { ...restore, name: 'good' } });
  }

  /** Whether the cluster has recovered from the last fault, and no restore is replacing it. */
  get #isWhole(): boolean {
    const { world } = this;
    const clusterId = world.cluster.status?.clusterID ?? '';
    if (clusterId === '' || this.#spec.restore?.replaces === clusterId) return false;
    if (world.replica.judge.isReseeded || world.replica.isUnrecorded) return false;
    return world.allVotersRun() && world.hasLastingVolumes;
  }

  /** Injects one fault into a whole cluster, because two of these could destroy all data. */
  #fault(): boolean {
    const { world } = this;
    if (!this.#has.memberFaults || !this.#isWhole) return false;
    const { name } = this.#pick(world.voters());
    const possible = Object.entries(this.#faults(name)).filter(([, fault]) => fault !== false);
    if (possible.length === 0) return false;
    const [kind, fault] = this.#pick(possible);
    world.trace.push(`fault: ${kind} ${name}`);
    if (fault) fault();
    return true;
  }

  #faults(victim: string): Readonly<Record<string, false | (() => void)>> {
    const { world, operator } = this;
    const count = world.voters().length;
    const hasDisks = !this.#has.memory;
    // Until the founders are settled, only the server guards against an emptied one.
    const isSettled = hasDisks && world.hasSettled;
    // A recreated cluster that opts out of peer TLS must not have https peer URLs in its data.
    const isAsTold =
      !world.cluster.spec.tls?.isPeerDisabled ||
      world.members.every(({ peerUrl }) => peerUrl.startsWith('http:'));
    const isRecorded = world.clusterId.toString(16) === world.cluster.status?.clusterID;
    const isDraining = [...world.nodes.all.values()].some(({ cordon }) => cordon?.isDrain);
    const makeAgain = (): void => {
      // A late write names the deleted cluster as its owner, so Kubernetes collects its result too.
      operator.flush();
      world.makeAgain();
      // A backup may bring the object back with its status.
      if (this.#chance(50)) world.cluster = { ...world.cluster, status: undefined };
      world.policies.noteRecreation();
      operator.kill();
    };
    const loseQuorum = (): void => {
      if (this.#hasLastBackup && this.#replica === undefined && hasDisks) {
        this.#backUp(revisionOf(world.volumeOf(world.leader)));
        this.#asked.add(world.clusterId.toString(16));
      }
      world.trace.push(`  ${world.loseQuorum().join()} are lost`);
      if (this.#chance(50)) operator.kill();
    };
    return {
      kill: hasDisks && (() => world.kill(victim)),
      'delete workload': hasDisks && (() => world.deleteWorkload(victim)),
      'lose volume': count >= 3 && (() => world.loseVolume(victim)),
      'empty volume': count >= 3 && (() => world.emptyVolume(victim)),
      'damage volume': count >= 3 && hasDisks && (() => world.damage(victim)),
      'black out': count >= 3 && isSettled && (() => world.blackOut(victim)),
      'delete claims': count >= 3 && isSettled && !isDraining && (() => world.deleteClaims()),
      // A recreated cluster knows neither its last good template nor its data's format.
      'make again': hasDisks && !world.cluster.spec.updateStrategy && isAsTold && makeAgain,
      'lose quorum': count >= 2 && isSettled && loseQuorum,
      restore: this.#has.backups && isRecorded && world.hasSettled && (() => this.#askForRestore()),
    };
  }
}

/** Gives each requester a random rank, except where its request excludes all others. */
function shuffled(random: Random): readonly Feature[] {
  const ranks = ['Fence', 'Repair', 'Rebuild', 'Rollback', 'Replace', 'Scale', 'Update'] as const;
  const shuffle = (step: Requester): Requester => {
    const rank = pick(random, ranks);
    return requester(step, (input) =>
      step
        .plan(input)
        .map((one) =>
          ranks.some((its) => its === (one.rank ?? one.kind)) ? { ...one, rank } : one,
        ),
    );
  };
  return operatorFeatures.map((one) => ({ ...one, requests: one.requests?.map(shuffle) ?? [] }));
}
