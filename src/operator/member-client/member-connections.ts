import type { Clock } from '../../base/clock.ts';
import type { ObservedStream } from '../core/observed/failover.ts';
import type { MemberView } from '../core/observed.ts';
import {
  FailoverStreams,
  isSameTarget,
  type StreamListeners,
  type StreamTarget,
} from './failover-streams.ts';
import { LastCompactions } from './last-compactions.ts';
import { TlsContexts } from './member-channel.ts';
import { type ClientOf, MemberClient } from './member-client.ts';
import type { MemberCredentials } from './member-credentials.ts';
import type { ExpectedMember } from './member-identity.ts';
import { mayHaveTimedOut, observeMembers } from './observe-members.ts';
import { peerListOf, publicReportOf } from './public-endpoints.ts';
import { withStalls } from './running-time.ts';
import { StoreComparison } from './store-comparison.ts';
import type { UserTokens } from './user-tokens.ts';

export type MemberTarget = StreamTarget & {
  /**
   * Only running members are queried: the address of a deleted pod would delay every reconcile
   * pass.
   */
  readonly isRunning: boolean;
  /**
   * For a member that another program runs, such as one of an etcd that is being taken over: the
   * identity that it must prove. Without this, its client may only read.
   */
  readonly expected?: ExpectedMember | undefined;
  /** Whether another program runs the member, which then has no Failover.Observe stream. */
  readonly isForeign?: boolean;
  /** The probe address, if it cannot be derived from the endpoint. */
  readonly probesUrl?: string;
};

/**
 * The interface through which a cluster's reconciler reaches the members. The simulation tests have
 * their own implementation.
 */
export type Members = Pick<
  MemberConnections,
  | 'targets'
  | 'views'
  | 'streams'
  | 'isStable'
  | 'pingAll'
  | 'whenCaughtUp'
  | 'setTargets'
  | 'refreshViews'
> & { readonly clientOf: ClientOf };

/**
 * If the operator itself stalls for longer than this, members that have not answered are asked
 * again.
 */
const STALL = { msMax: 500, triesMax: 3 };

/** The longest wait for the members' first reports; as long as a call would wait. */
const FIRST_REPORTS_MS = 2_000;

export type ConnectionOptions = Pick<StreamListeners, 'onTick'> & {
  /**
   * `isAwaited` means that the running pass has yet to ask the members, so this change needs no
   * further pass.
   */
  readonly onChange: (isAwaited?: boolean) => void;
  readonly clock: Clock;
  readonly tokens: UserTokens;
  readonly expected: (memberName: string) => ExpectedMember | undefined;
  readonly credentials: (memberName: string) => MemberCredentials;
};

/**
 * The operator's connections to the members of one cluster. Each member has one connection, for
 * calls and for the stream of its reports. A new pod or address gets a new connection.
 */
export class MemberConnections {
  readonly #streams: FailoverStreams;
  readonly #options: ConnectionOptions;
  readonly #contexts = new TlsContexts();
  readonly #clients = new Map<
    string,
    { readonly target: StreamTarget; readonly client: MemberClient }
  >();
  #targets: readonly MemberTarget[] = [];
  #views: readonly MemberView[] = [];
  readonly #stores = new StoreComparison();
  readonly #compactions: LastCompactions;
  #hasAsked = false;
  #firstReports: AbortController | undefined;

  constructor(options: ConnectionOptions) {
    this.#options = options;
    this.#streams = new FailoverStreams(options.clock, (one) => this.#clientFor(one), {
      onTick: options.onTick,
      onChange: () => {
        options.onChange(this.#firstReports !== undefined);
        if (!this.#streams.isConnecting) this.#firstReports?.abort();
      },
    });
    this.#compactions = new LastCompactions(options.clock, async (name) => {
      const target = this.#targets.find(({ memberName }) => memberName === name);
      const report = target && (await publicReportOf(target.probesUrl ?? target.endpoint));
      options.onChange();
      return report?.compaction;
    });
  }

  get targets(): readonly MemberTarget[] {
    return this.#targets;
  }

  /** The latest view of every member. */
  get views(): readonly MemberView[] {
    return this.#views;
  }

  streams(): readonly ObservedStream[] {
    return this.#streams.observed();
  }

  whenCaughtUp(work: () => void): void {
    this.#streams.whenCaughtUp(work);
  }

  /** Whether the members are healthy, and will all report when that changes. */
  get isStable(): boolean {
    return this.#streams.isStable && !this.#targets.some(({ isForeign }) => isForeign);
  }

  pingAll(): void {
    this.#streams.pingAll();
  }

  /** An empty list closes all connections. */
  setTargets(targets: readonly MemberTarget[]): void {
    this.#targets = targets;
    const left = [...this.#clients].filter(
      ([, { target }]) => !targets.some((one) => isSameTarget(one, target)),
    );
    for (const [name] of left) this.#clients.delete(name);
    this.#streams.setTargets(targets.filter(({ isForeign }) => !isForeign));
    for (const [, { client }] of left) client.close();
  }

  /** Returns a member's client; undefined while the member has no address. */
  readonly clientOf = (memberName: string): MemberClient | undefined => {
    const target = this.#targets.find((one) => one.memberName === memberName);
    return target && this.#clientFor(target);
  };

  async refreshViews(): Promise<void> {
    if (!this.#hasAsked && this.#streams.isConnecting) await this.#awaitFirstReports();
    this.#hasAsked = true;
    for (let tries = 0; tries < STALL.triesMax; tries += 1) {
      const members = this.#targets.flatMap((target) => {
        const isSilent = this.#streams.isSilent(target.memberName);
        if (!target.isRunning) return [];
        const readPeerPort = () => this.#readPeerPort(target);
        return { ...target, client: this.#clientFor(target), readPeerPort, isSilent };
      });
      const asked = await withStalls(this.#options.clock, () => observeMembers(members));
      const views = asked.result.filter((_, at) => !members[at]?.isSilent);
      if (asked.stalledMs > STALL.msMax && views.some(mayHaveTimedOut)) continue;
      for (const view of views) if (view.kind === 'reported') this.#streams.redial(view.memberName);
      this.#views = this.#stores.follow(members, this.#compactions.follow(asked.result));
      return;
    }
    throw new Error(
      'the operator is too busy to tell whether the members answer; give it more CPU',
    );
  }

  /**
   * Without the first reports, a new operator would write an incomplete status, and need a second
   * pass.
   */
  async #awaitFirstReports(): Promise<void> {
    this.#firstReports = new AbortController();
    await this.#options.clock.after(FIRST_REPORTS_MS, this.#firstReports.signal).catch(() => {});
    this.#firstReports = undefined;
  }

  async #readPeerPort({ memberName, endpoint }: MemberTarget) {
    const { expected, credentials } = this.#options;
    const port = URL.parse(expected(memberName)?.peerUrl ?? '')?.port;
    if (!port) return undefined;
    const address = `${new URL(endpoint).hostname}:${port}`;
    return await peerListOf(address, credentials(memberName).peerTls);
  }

  #clientFor(target: StreamTarget): MemberClient {
    const { memberName, endpoint } = target;
    const { expected, credentials, tokens } = this.#options;
    const client =
      this.#clients.get(memberName)?.client ??
      new MemberClient(
        endpoint,
        () => expected(memberName),
        () => credentials(memberName),
        tokens,
        this.#contexts,
      );
    this.#clients.set(memberName, { target, client });
    return client;
  }
}
