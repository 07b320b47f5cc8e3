/** A replica's source, and the follower as src/replica/operator-follower.ts behaves. */
import type { FollowerReport } from '../../../src/base/reports/follower-report.ts';
import type {
  FollowerAction,
  FollowerPlan,
  ObservedFollower,
} from '../../../src/operator/features/replica/observed.ts';
import type { PromotionRequest } from '../../../src/proto/generated/replicapb.ts';
import type { World } from './cluster-model.ts';
import type { Stored } from './replica-model.ts';

export class Source {
  revision = 5_000;
  compactRevision = 0;
  /** Its clients write once in every tick. */
  hasClients = true;
  downUntilMs = 0;
  /** The fingerprint of its users. */
  users = '00000000';
  /** Whether a restore has given it a cluster ID that the replica does not have. */
  isReplaced = false;
}

type Deployment = { readonly uid: string; readonly hash: string; readonly plan: FollowerPlan };

const unreachable = { problem: 'the source does not answer' };
const otherCluster = { problem: 'another cluster answers', problemReason: 'OtherCluster' };

export class Follower {
  downUntilMs = 0;
  #deployment: Deployment | undefined;
  /** Undefined until its pod has started. */
  #report: FollowerReport | undefined;
  /** The request for which it compares both sides. That takes one tick. */
  #comparing: string | undefined;
  /** For how many ticks it has run without a break. */
  #ticks = 0;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  get observed(): ObservedFollower | undefined {
    if (this.#deployment === undefined) return undefined;
    const { uid, hash } = this.#deployment;
    const blocker = this.#blocker;
    return { uid, hash, blocker, report: blocker ? undefined : this.#report };
  }

  /** Whether it has answered the operator for so long that no pass can have missed that. */
  get wasSeenRunning(): boolean {
    return this.observed?.report !== undefined && this.#ticks > 3;
  }

  get #blocker(): string {
    if (this.#world.clock.wallMs() < this.downUntilMs) return 'its node does not answer';
    const image = this.#deployment?.plan.image ?? '';
    return /mistyped|withdrawn|crashes|:v0\.3\./.test(image) ? `${image} does not run` : '';
  }

  execute(action: FollowerAction): void {
    if (action.kind === 'stop-follower') {
      if (action.uid === this.#deployment?.uid) this.delete();
      return;
    }
    const uid = this.#deployment?.uid ?? `follower-${this.#world.nextId()}`;
    if (action.hash !== this.#deployment?.hash) this.delete();
    this.#deployment = { uid, hash: action.hash, plan: action.follower };
  }

  delete(): void {
    this.#deployment = undefined;
    this.#report = undefined;
    this.#comparing = undefined;
  }

  tick(): void {
    const { replica } = this.#world;
    this.#ticks = this.observed?.report ? this.#ticks + 1 : 0;
    if (this.#deployment === undefined || this.#blocker) return;
    const problem = this.#problemWith(this.#deployment.plan);
    const { stored, isSourceUp, source } = replica;
    this.#report = { problem };
    if (problem || stored === undefined) return;
    if (stored.promotion) {
      const { revision } = stored.promotion;
      const late = isSourceUp && source.revision > revision && { latePutRevision: revision + 1 };
      this.#report = { problem, formerSource: isSourceUp ? 'runs' : 'gone', ...late };
      return;
    }
    if (stored.stop === undefined) {
      this.#report = this.#sourceProblem ?? this.#report;
      this.#follow(stored);
    }
    this.#answer();
  }

  get #sourceProblem(): FollowerReport | undefined {
    const { isSourceUp, source } = this.#world.replica;
    if (!isSourceUp) return unreachable;
    return source.isReplaced ? otherCluster : undefined;
  }

  /** Why it cannot use the replica. */
  #problemWith({ isSecured, password }: FollowerPlan): string {
    const world = this.#world;
    if (!world.hasQuorum) return 'the replica has no leader';
    const isServed = world.voters().some(({ id, name }) => {
      const stage = world.pods.get(name)?.tls?.client ?? 'plain';
      return world.runs(id) && stage !== (isSecured ? 'plain' : 'tls');
    });
    if (!isServed) return 'the TLS settings do not fit the replica';
    const login = { name: 'root', password: world.api.passwordIn(password?.name ?? '') ?? '' };
    if (world.auth.isEnabled && !world.auth.isRoot(login)) return 'the replica refuses the login';
    return world.replica.stored ? '' : 'this cluster is not a replica';
  }

  #follow(stored: Stored): void {
    const { replica, clock, store, leader } = this.#world;
    const { revision, compactRevision, users } = replica.source;
    const atMs = clock.wallMs();
    if (this.#sourceProblem || store.isFull) {
      const problem = this.#sourceProblem ?? { problem: 'database space exceeded' };
      return replica.update({ report: { ...stored.report, atMs, problemReason: '', ...problem } });
    }
    if (compactRevision > stored.revision) {
      this.#world.events.push('gap');
      return replica.update({ stop: { reason: 'Gap', message: 'the source has compacted' } });
    }
    // The source compacts often enough, and the replica does the same.
    if (revision % 20 === 0 || revision - stored.revision > 1) store.compact();
    if (revision > stored.revision) store.write(leader);
    const report = { atMs, completeMs: atMs, sourceRevision: revision, users, problem: '' };
    replica.update({ revision, report });
  }

  #answer(): void {
    const { replica } = this.#world;
    const { stored } = replica;
    const request = stored?.request;
    if (stored === undefined || request?.reason !== '') return;
    if (request.isForced) {
      const { hasClients, revision } = replica.source;
      const isAhead = !this.#sourceProblem && (hasClients || revision > stored.revision);
      const reason = isAhead ? 'SourceAhead' : 'NoObjection';
      return replica.refuse({ ...request, reason, message: `the follower says ${reason}` });
    }
    if (stored.stop) return;
    const isCompared = this.#comparing === request.id;
    this.#comparing = request.id;
    if (!isCompared) return;
    const reason = this.#refusalOf(stored, request);
    if (reason === undefined) replica.promote();
    else replica.refuse({ ...request, reason, message: `the follower says ${reason}` });
  }

  #refusalOf(stored: Stored, { acknowledgedUsers, untilMs }: PromotionRequest) {
    const { replica, clock } = this.#world;
    const { users, hasClients, revision } = replica.source;
    if (!replica.isSourceUp) return 'Failed';
    if (replica.source.isReplaced) return 'OtherCluster';
    if (users !== stored.seededUsers && users !== acknowledgedUsers) return 'UsersChanged';
    if (hasClients) return 'SourceWrites';
    if (stored.revision < revision) return 'Behind';
    return clock.wallMs() > untilMs ? 'Failed' : undefined;
  }
}
