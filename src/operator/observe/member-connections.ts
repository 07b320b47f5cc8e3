import type { Clock } from '../../base/clock.ts';
import { MemberClient } from '../member-client/member-client.ts';
import type { MemberCredentials } from '../member-client/member-credentials.ts';
import type { ExpectedMember } from '../member-client/member-identity.ts';
import type { UserTokens } from '../member-client/user-tokens.ts';
import type { MemberView, ObservedStream } from '../model/observed.ts';
import { FailoverStreams, type StreamTarget } from './failover-streams.ts';
import { observeMembers } from './observe-members.ts';
import { StoreComparison } from './store-comparison.ts';

/**
 * The operator's connections to the members of one cluster: a client each for calls, and a stream
 * each for failover evidence. They follow the pods: a new address is a new connection.
 */
export class MemberConnections {
  readonly #streams: FailoverStreams;
  readonly #newClient: (target: StreamTarget) => MemberClient;
  readonly #clients = new Map<string, MemberClient>();
  #targets: readonly StreamTarget[] = [];
  #views: readonly MemberView[] = [];
  readonly #stores = new StoreComparison();

  constructor(
    clock: Clock,
    expected: (memberName: string) => ExpectedMember,
    onChange: () => void,
    credentials: (memberName: string) => MemberCredentials,
    tokens: UserTokens,
  ) {
    this.#newClient = ({ memberName, endpoint }) =>
      new MemberClient(
        endpoint,
        () => expected(memberName),
        () => credentials(memberName),
        tokens,
      );
    this.#streams = new FailoverStreams(clock, this.#newClient, onChange);
  }

  get targets(): readonly StreamTarget[] {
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

  setTargets(targets: readonly StreamTarget[]): void {
    this.#targets = targets;
    this.#streams.setTargets(targets);
    for (const [name, client] of this.#clients) {
      if (targets.some((one) => one.memberName === name && one.endpoint === client.endpoint)) {
        continue;
      }
      client.close();
      this.#clients.delete(name);
    }
  }

  /** undefined while the member has no address. */
  readonly clientOf = (memberName: string): MemberClient | undefined => {
    const target = this.#targets.find((one) => one.memberName === memberName);
    if (target === undefined) return undefined;
    const known = this.#clients.get(memberName);
    if (known !== undefined) return known;
    const client = this.#newClient(target);
    this.#clients.set(memberName, client);
    return client;
  };

  /**
   * Queries the instances with these UIDs; other members get no view. The address of a deleted pod
   * never responds, so querying it would delay every pass.
   */
  async refreshViews(runningUids: ReadonlySet<string>): Promise<void> {
    const members = this.#targets.flatMap(({ memberName, instanceUid }) => {
      const client = runningUids.has(instanceUid) ? this.clientOf(memberName) : undefined;
      return client === undefined ? [] : [{ memberName, client }];
    });
    this.#views = this.#stores.follow(members, await observeMembers(members));
  }

  close(): void {
    this.#streams.close();
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }
}
