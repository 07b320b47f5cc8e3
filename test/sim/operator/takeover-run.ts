/**
 * One seed of a takeover (takeover-model.ts). The user confirms, and at a random pass gives the
 * cluster back or deletes it, or Helm uninstalls the release. Meanwhile pods restart, nodes lose
 * power, Helm upgrades, the user updates and hibernates, the status is lost, calls fail, stops land
 * late and the operator is killed. Other seeds lose a disk, a node or the quorum for good. A person
 * types only what the status says.
 *
 * The checks make these allowances:
 * - no status is judged before the first new member, or after `GivenBack` (the cluster that serves
 *   is then its owner's),
 * - owner references are not judged after `GivenBack` or the loss of the status (a late creation
 *   makes a pod that no member lists, and it goes with its owner),
 * - an old member that was scaled away counts as silent (the operator no longer asks it),
 * - an abandoned old member that `OrderedReady` holds up counts as lost (only a person can start
 *   its pod, as the guide says),
 * - a retired pod may empty its volume if Helm strikes in one step of the way back (that step has
 *   to lift the gate that holds the pod),
 * - the quorum may be lost by a lasting fault, a hibernation or a restore (a restore stops all
 *   members, and restarts its founder once),
 * - the old Service may lack a member during a fault, or after an uninstall (its selector has
 *   either the old members or the new ones).
 */

import assert from 'node:assert/strict';
import type { V1Service } from '@kubernetes/client-node';
import { conditionIn } from '../../../src/operator/api/conditions.ts';
import { isDeleted } from '../../../src/operator/features/takeover/progress.ts';
import { oldKinds } from '../../support/operator/old-installations.ts';
import { chance, KeyedRandom, pick } from './draw.ts';
import { quorum } from './objects.ts';
import { type Mishap, type Moment, Operator, type OperatorOptions } from './operator.ts';
import { isWithdrawal } from './person.ts';
import { checkSafety, traceOf } from './rest.ts';
import { hasSparingController } from './stateful-sets.ts';
import { losses, TakeoverPerson } from './takeover-faults.ts';
import { OldWorld } from './takeover-model.ts';

const endings = ['finish', 'giveBack', 'giveBack', 'delete', 'uninstall', 'differ'] as const;
type Ending = (typeof endings)[number];

/** The writes that may stop a member. */
const stops = ['patch StatefulSet', 'delete Pod', 'ensure-member', 'delete-member'];

/** Resolves to what has happened. */
export async function runTakeover(
  seed: number,
  { features }: Pick<OperatorOptions, 'features'> = {},
): Promise<readonly string[]> {
  const random = new KeyedRandom(seed);
  const options = {
    kind: pick(random, oldKinds),
    replicas: pick(random, [1, 1, 2, 3, 3, 3, 5]),
    namespace: 'db',
    image: 'old',
  };
  const world = new OldWorld(options, random);
  world.sparesUnreadyPods = hasSparingController(seed);
  const faults = pick(random, [undefined, 'passing', 'passing', 'lasting'] as const);
  const story = new Story(world, {
    size: options.replicas + pick(random, [0, 0, 0, 2]),
    ending: pick(random, faults === 'lasting' ? (['finish', 'giveBack'] as const) : endings),
    turn: random.below(50 + 20 * options.replicas),
    faults,
  });
  if (random.below(10) === 0) world.set('podTemplate.spec.nodeSelector', { pool: 'none' });
  const mishap = (moment: Moment, call: string): Mishap | undefined => {
    if (!story.isRough) return undefined;
    if (moment === 'before write' && stops.includes(call) && chance(random, 15))
      return pick(random, ['late', 'deposed'] as const);
    return random.below(30) === 0 ? pick(random, ['killed', 'failed'] as const) : undefined;
  };
  const isUnanswered = () => story.isRough && random.below(60) === 0;
  await story.run(`takeover seed ${seed} (${options.kind}, ${options.replicas})`, {
    features,
    random,
    mishap,
    isUnanswered,
  });
  return [...story.happened, ...world.events];
}

type Plot = {
  readonly size: number;
  readonly ending: Ending;
  /** The pass or the phase in which the ending begins. */
  readonly turn: number | 'Held';
  readonly faults?: 'passing' | 'lasting' | undefined;
};

export class Story {
  readonly happened = new Set<string>();
  readonly #world: OldWorld;
  readonly #plot: Plot;
  readonly #ending: Ending;
  readonly #hasFaults: boolean;
  /** Set by a lasting fault. */
  #person: TakeoverPerson | undefined;
  /** Whether that fault took the quorum, which has not returned since. */
  #isOut = false;
  #passes = 0;
  #isFinishing = false;
  #isAsleep = false;

  constructor(world: OldWorld, plot: Plot) {
    this.#world = world;
    this.#plot = plot;
    this.#ending = plot.ending;
    this.#hasFaults = plot.faults === 'passing';
    world.edit({ size: plot.size, bootstrap: { adopt: { statefulSetRef: { name: 'old' } } } });
    world.copiesDiffer = plot.ending === 'differ';
  }

  /** Throws with the trace. */
  async run(
    title: string,
    options: OperatorOptions,
    afterPass?: (operator: Operator) => void,
  ): Promise<void> {
    const world = this.#world;
    const operator = new Operator(world, options);
    try {
      while (!this.isOver) {
        this.#advance(operator);
        await operator.pass();
        checkSafety(world);
        afterPass?.(operator);
      }
      this.judge();
    } catch (cause) {
      throw new Error(
        `${title}: ${(cause as Error).message} (${[...this.happened].join(', ')})\n${traceOf(world)}`,
        { cause },
      );
    }
  }

  /** Returns whether it has happened. A cluster that only old members serve again is its owner's. */
  lose(what: string, operator: Operator): boolean {
    const world = this.#world;
    // A stop that is on its way is part of what the loss meets, as for a passing fault.
    operator.flush();
    const isOurs = world.voters().some(({ name }) => name.startsWith('main-'));
    if ((!isOurs && this.happened.has('giveBack')) || !losses[what]?.(world)) return false;
    this.meet(what);
    return true;
  }

  /** From now on a person answers `Stalled`. Only this event may cost the quorum. */
  meet(what: string): void {
    this.#note(what);
    this.#person = new TakeoverPerson(this.#world);
    this.#isOut = true;
    this.#isAsleep = this.#world.cluster.spec.hibernate === true;
  }

  get isRough(): boolean {
    return this.#passes < 250;
  }

  get #phase() {
    return this.#world.cluster.status?.takeover?.phase;
  }

  get isOver(): boolean {
    const { old, cluster } = this.#world;
    const reason = conditionIn(cluster.status, 'Progressing')?.reason;
    return (
      !old.get('EtcdCluster', 'main') ||
      reason === 'GivenBack' ||
      (this.#phase === 'Finished' && cluster.status?.phase === 'Healthy')
    );
  }

  #advance(operator: Operator): void {
    const world = this.#world;
    this.#passes += 1;
    assert.ok(this.#passes < 700, 'it does not end');
    this.#follow();
    this.#person?.follow();
    const { turn, faults } = this.#plot;
    // Before a new member votes, the way back leaves a failed old one to its owner.
    const mayTurn = this.#person
      ? world.hasQuorum && world.voters().some(({ name }) => name.startsWith('main-'))
      : world.workloads.size > 0;
    if ((turn === 'Held' ? this.#phase === turn : this.#passes >= turn) && mayTurn) this.#end();
    if (
      faults === 'lasting' &&
      !this.#person &&
      world.workloads.size > 0 &&
      !this.#isFinishing &&
      world.random.below(30) === 0
    )
      this.lose(pick(world.random, Object.keys(losses)), operator);
    if (this.#hasFaults && this.isRough && world.random.below(15) === 0) this.#hurt(operator);
    if (this.#hasFaults && this.isRough && world.random.below(40) === 0) this.#meddle();
    this.#judgeOwners();
    const isStill = this.#person && world.trace.at(-1) === world.trace.at(-4);
    const ms = isStill ? 60_000 : 5_000;
    operator.flush(ms);
    world.tick(ms);
    // A recovery may bring the quorum back before a requested restore stops the members.
    this.#isOut &&= !world.hasQuorum || world.isGivenUp();
    this.#isFinishing ||= this.#phase === 'Finished';
    this.#isAsleep &&= world.cluster.spec.hibernate === true || !world.allVotersRun();
    // A restored founder is restarted once, which fewer than three members cannot spare.
    const isRestarted = world.restores.length > 0 && world.cluster.spec.size < 3;
    if (this.#isAsleep || this.#isOut || isRestarted) return;
    assert.ok(world.hasQuorum, 'the quorum is lost');
    const selector = world.old.get<V1Service>('Service', 'old')?.spec?.selector ?? {};
    const side = 'etcd-ts.dev/cluster' in selector ? 'main-' : 'old-';
    const isServed = world.voters().some(({ name, id }) => name.startsWith(side) && world.runs(id));
    assert.ok(
      isServed || this.#person || this.#hasFaults || this.#ending === 'uninstall',
      'the Service has no member',
    );
  }

  judge(): void {
    // An old pod may be restarting.
    this.#world.nodes.calm();
    this.#world.strains.calm();
    for (let ticks = 0; ticks < 40; ticks += 1) this.#world.tick();
    const { old, members, installation, options, aliases, statefulSet, cluster, auth, wipes } =
      this.#world;
    this.happened.add(this.#phase ?? '');
    const isBack = this.#phase === 'GivenBack';
    const names = Array.from({ length: options.replicas }, (_, at) => `old-${at}`);
    assert.equal(isBack, statefulSet !== undefined);
    assert.deepEqual(aliases, isBack ? [] : names);
    assert.deepEqual(
      members
        .map(({ name }) => name)
        .filter((name) => name.startsWith('old-'))
        .sort(),
      isBack ? names : [],
    );
    assert.equal(members.length, isBack ? options.replicas : cluster.spec.size);
    if (this.#world.recoveries.size > 0) this.happened.add('recovered');
    if (this.#world.restores.length > 0) this.happened.add('restored');
    else assert.deepEqual([...auth.users.keys()], ['root']);
    assert.ok(this.#world.allVotersRun(), 'a member does not run');
    if (!this.#hasFaults && !this.#person) assert.equal(wipes, 0);
    if (isBack) assert.deepEqual(statefulSet?.spec, installation.statefulSet.spec);
    for (const { metadata, spec } of installation.services) {
      const selector = isBack ? spec?.selector : { 'etcd-ts.dev/cluster': 'main' };
      assert.deepEqual(old.get<V1Service>('Service', metadata?.name ?? '')?.spec, {
        ...spec,
        selector,
      });
    }
    const marked = ['Job', 'StatefulSet', 'EtcdCluster']
      .flatMap((kind) => old.list(kind))
      .map((one) => ({ ...one, apiVersion: undefined }));
    assert.doesNotMatch(JSON.stringify(marked), /etcd-ts\.dev/);
  }

  #note(what: string): void {
    this.happened.add(what);
    this.#world.trace.push(`${what}!`);
  }

  #follow(): void {
    const world = this.#world;
    const { reason } = conditionIn(world.cluster.status, 'Progressing') ?? {};
    const commands = (world.cluster.status?.remedies ?? [])
      .filter((remedy) => !isWithdrawal(remedy))
      .map(({ command }) => command)
      .join();
    const [, confirm] = /"confirm":"(\w+)"/.exec(commands) ?? [];
    const [, replicas] = /kubectl scale .*--replicas=(\d)/.exec(commands) ?? [];
    if (confirm) world.set('bootstrap.adopt.confirm', confirm);
    if (replicas && world.statefulSet && world.random.below(4) === 0) {
      world.old.patch('StatefulSet', 'old', { spec: { replicas: Number(replicas) } });
      this.#note('scale');
    }
    if ((reason === 'JoinFailed' || reason === 'RolledBack') && world.set('podTemplate', undefined))
      this.#note(reason);
    const stalled = conditionIn(world.cluster.status, 'Stalled')?.message ?? '';
    if (stalled.includes('correct spec.podTemplate')) world.set('podTemplate', undefined);
    if (world.random.below(15) === 0) world.set('hibernate', undefined);
    if (commands.includes('"giveBack":null')) world.set('bootstrap.adopt.giveBack', undefined);
    if (commands.includes('"giveBack":true') && world.set('bootstrap.adopt.giveBack', true))
      this.#note('HashesDiffer');
    if (this.#phase === 'Held' && (this.#ending === 'finish' || !world.statefulSet)) {
      world.old.delete('StatefulSet', 'old');
      world.set('bootstrap.adopt.finish', true);
    }
  }

  #end(): void {
    const world = this.#world;
    const ending = this.#ending;
    if (this.happened.has(ending)) return;
    this.happened.add(ending);
    this.#note(`${ending} in ${this.#phase}`);
    if (ending === 'giveBack') world.set('bootstrap.adopt.giveBack', true);
    if (ending === 'uninstall') world.uninstall();
    if (ending !== 'delete') return;
    world.old.delete('EtcdCluster', 'main');
    world.cluster = {
      ...world.cluster,
      metadata: { ...world.cluster.metadata, isBeingDeleted: true },
    };
  }

  /** A foreground deletion collects whatever has no other owner than the EtcdCluster. */
  #judgeOwners(): void {
    const { old, api, objects, workloads } = this.#world;
    if (
      workloads.size === 0 ||
      this.#isFinishing ||
      this.#phase === 'Finished' ||
      // A creation that lands this late makes a pod that no member lists. It goes with its owner.
      this.#phase === 'GivenBack' ||
      this.happened.has('the status is lost')
    )
      return;
    const anchor = old.get('ConfigMap', 'main-takeover')?.metadata;
    assert.ok(anchor && !anchor.ownerReferences, 'the second owner would be collected');
    for (const one of [
      ...objects.values(),
      ...old.list('EndpointSlice'),
      api.get('Secret', 'main-peer-tls'),
    ]) {
      const { name, ownerReferences: owners } = one?.metadata ?? {};
      assert.ok(
        owners?.some(({ uid }) => uid === anchor.uid) ?? true,
        `${name} would be collected`,
      );
    }
  }

  /** The user meets the takeover with other features. */
  #meddle(): void {
    const world = this.#world;
    const kind = pick(world.random, [
      'the status is lost',
      'update',
      'bad update',
      'hibernate',
    ] as const);
    if (world.workloads.size === 0 || (kind.endsWith('update') && world.cluster.spec.size < 3))
      return;
    if (kind === 'the status is lost') {
      if (world.cluster.status?.update || this.happened.has('bad update')) return;
      world.cluster = { ...world.cluster, status: undefined };
    } else if (kind === 'hibernate') {
      world.set('hibernate', true);
      this.#isAsleep = true;
    } else if (kind === 'update')
      world.set('etcdOptions', [`--snapshot-count=${1_000 + this.#passes}`]);
    else world.set('podTemplate.spec.nodeSelector', { pool: 'none' });
    this.#note(kind);
  }

  /** A fault comes only when the cluster can bear it, so any loss of the quorum is the operator's. */
  #hurt(operator: Operator): void {
    const world = this.#world;
    // A stop that is on its way counts too: no precondition covers the state of another member.
    operator.flush();
    const voters = world.voters();
    const { name } = voters[world.random.below(voters.length)] ?? assert.fail();
    const isInstalled = world.statefulSet !== undefined && !isDeleted(world.statefulSet);
    const fault = world.random.below(12);
    if (fault < 3 && isInstalled)
      return this.#note(world.upgrade() ? `upgrade in ${this.#phase}` : 'blocked hook');
    if (fault === 3 && this.#ending === 'giveBack' && world.workloads.size > 0) {
      world.uninstall();
      return this.#note(`uninstall in ${this.#phase}`);
    }
    const pods = world.old.list('Pod');
    const isStopping =
      pods.some(isDeleted) ||
      pods.length > (world.statefulSet?.spec?.replicas ?? 0) ||
      world.ourDown.size > 0;
    // The operator cannot recall a restart that Kubernetes has yet to carry out.
    const staying = voters.filter((one) => world.runs(one.id) && !world.isStopping(one.name));
    if (isStopping || staying.length <= quorum(voters.length)) return;
    const node = world.nodeOf(name);
    if (fault > 8 && node) {
      const left = staying.filter((one) => world.nodeOf(one.name) !== node);
      if (left.length < quorum(voters.length)) return;
      world.nodes.powerOff(node, pick(world.random, [10_000, 60_000, 200_000]));
      return this.#note('power loss');
    }
    this.#note(name.startsWith('old-') ? 'old pod restarts' : 'new pod restarts');
    if (fault === 4 && name.startsWith('main-')) world.loseVolume(name);
    else world.kill(name);
  }
}
