import { emptyBytes, utf8Text } from '../../base/bytes.ts';
import type { MemberTraffic, Space } from '../../base/page/top-picture.ts';
import { mergeQuotas } from '../../base/page/top-quotas.ts';
import type { PrefixUse } from '../../base/reports/fullness.ts';
import { CallError, hasEtcdError } from '../../client/call-error.ts';
import type { Method } from '../../client/channel.ts';
import type { Connection } from '../../client/connection.ts';
import { memberEndpoints } from '../../client/endpoint.ts';
import { Failure } from '../../command-support/failure.ts';
import type { Session } from '../../command-support/session/session.ts';
import { Code } from '../../proto/errors.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type {
  QuotasResponse,
  TrafficRequestInit,
  TrafficResponse,
} from '../../proto/generated/etcdtspb.ts';

/** The members' latest responses. */
export type Sample = {
  readonly traffic: readonly MemberTraffic[];
  readonly space: Space | undefined;
  readonly quotas: readonly PrefixUse[];
  readonly problems: readonly string[];
};

/**
 * Asks every endpoint for its traffic (the requests that it has served). Only one is asked for the
 * space that each prefix takes, because that is the same on all members.
 */
export class Members {
  readonly #session: Session;
  readonly #question: TrafficRequestInit;
  readonly #endpoints: Set<string>;
  readonly #connections = new Map<string, Connection>();
  readonly #answers = new Map<string, TrafficResponse | Error>();
  readonly #quotas = new Map<string, QuotasResponse | Error | undefined>();
  readonly #asking = new Map<string, Promise<void>>();
  #listProblem: string | undefined;
  #scanner: string | undefined;
  #space: Space | Error | undefined;

  constructor(session: Session, endpoints: readonly string[], question: TrafficRequestInit) {
    this.#session = session;
    this.#endpoints = new Set(endpoints);
    this.#question = question;
  }

  get sample(): Sample {
    const problems = this.#listProblem === undefined ? [] : [this.#listProblem];
    for (const [endpoint, answer] of this.#answers) {
      if (answer instanceof Error) problems.push(`${endpoint}: ${answer.message}`);
      else if (!this.#isOurs(answer)) problems.push(`${endpoint}: it belongs to another cluster`);
    }
    const space = this.#space;
    if (space instanceof Error) problems.push(`no member reports its space: ${space.message}`);
    const traffic = this.#answering().map(([, answer]) => answer);
    const quotas = this.#shownQuotas(problems);
    return { traffic, space: space instanceof Error ? undefined : space, quotas, problems };
  }

  /** The quotas that overlap `--prefix`. Adds the members' errors to `problems`. */
  #shownQuotas(problems: string[]): PrefixUse[] {
    const all = this.#answering().flatMap(([endpoint]) => {
      const answer = this.#quotas.get(endpoint);
      const problem = answer instanceof Error ? answer.message : answer?.fileError;
      if (problem) problems.push(`${endpoint}: prefix quotas: ${problem}`);
      return answer instanceof Error ? [] : (answer?.quotas ?? []);
    });
    const asked = utf8Text(this.#question.prefix ?? emptyBytes);
    return mergeQuotas(
      all.filter(({ prefix }) => prefix.startsWith(asked) || asked.startsWith(prefix)),
    );
  }

  /** An endpoint with a request in flight is not asked again, and does not delay the others. */
  async askTraffic(): Promise<void> {
    const ask = (endpoint: string): Promise<void> =>
      this.#singleFlight(endpoint, async () => {
        const answer = await this.#call(endpoint, methods.Top.Traffic, this.#question);
        this.#answers.set(endpoint, answer);
        if (answer instanceof Error) return;
        const quotas = await this.#call(endpoint, methods.Top.Quotas, {});
        const hasNone = quotas instanceof Error && isUnimplemented(quotas.cause);
        this.#quotas.set(endpoint, hasNone ? undefined : quotas);
      });
    await Promise.all(Array.from(this.#endpoints, ask));
  }

  /** Asks the same member for as long as it answers, so that only one member scans its keys. */
  askSpace(): Promise<void> {
    return this.#singleFlight('the space', async () => {
      const others = this.#answering().map(([endpoint]) => endpoint);
      for (const endpoint of new Set([
        ...others.filter((one) => one === this.#scanner),
        ...others,
      ])) {
        const request = { ...this.#question, fresh: endpoint !== this.#scanner };
        this.#space = await this.#call(endpoint, methods.Top.Space, request);
        this.#scanner = endpoint;
        if (!(this.#space instanceof Error)) return;
      }
    });
  }

  /** Adds the members that no endpoint has answered for. The list needs no quorum. */
  async findOthers(): Promise<void> {
    const known = this.#answering();
    const ids = known.map(([, { header }]) => header?.memberId);
    for (const endpoint of new Set([...known.map(([one]) => one), ...this.#endpoints])) {
      const list = await this.#call(endpoint, methods.Cluster.MemberList, { linearizable: false });
      this.#listProblem = list instanceof Error ? `no list of members: ${list.message}` : undefined;
      if (list instanceof Error) continue;
      for (const { ID, clientURLs } of list.members) {
        const isNew = !ids.includes(ID) && ID !== list.header?.memberId;
        const [url] = memberEndpoints(clientURLs, await this.#session.settings());
        if (isNew && url !== undefined) this.#endpoints.add(url);
      }
      return await this.askTraffic();
    }
  }

  /**
   * The endpoints that have answered, but only one for each member. A member that is reached under
   * two names must not be counted twice.
   */
  #answering(): [string, TrafficResponse][] {
    const ours = this.#answered().filter(([, answer]) => this.#isOurs(answer));
    return [...new Map(ours.map((one) => [one[1].header?.memberId, one])).values()];
  }

  #answered(): [string, TrafficResponse][] {
    return [...this.#endpoints].flatMap((endpoint): [string, TrafficResponse][] => {
      const answer = this.#answers.get(endpoint);
      return answer === undefined || answer instanceof Error ? [] : [[endpoint, answer]];
    });
  }

  #isOurs({ header }: TrafficResponse): boolean {
    return header?.clusterId === this.#answered()[0]?.[1].header?.clusterId;
  }

  #singleFlight(name: string, work: () => Promise<void>): Promise<void> {
    const running = this.#asking.get(name) ?? work().finally(() => this.#asking.delete(name));
    this.#asking.set(name, running);
    return running;
  }

  async #call<Q, R>(endpoint: string, method: Method<Q, R>, request: NoInfer<Q>) {
    try {
      const connection =
        this.#connections.get(endpoint) ?? (await this.#session.connect([endpoint]));
      this.#connections.set(endpoint, connection);
      return await connection.call(method, request, this.#session.deadlineFromNow());
    } catch (error) {
      const cause = error instanceof Failure ? (error.cause ?? error) : error;
      return new Error(reasonOf(cause), { cause });
    }
  }
}

function isUnimplemented(error: unknown): boolean {
  return error instanceof CallError && error.code === Code.unimplemented;
}

function reasonOf(error: unknown): string {
  if (!(error instanceof CallError)) return (error as Error).message;
  if (isUnimplemented(error)) {
    return 'this server cannot answer top: it is Go etcd, a proxy or an older etcd-ts';
  }
  if (hasEtcdError(error, 'UserEmpty') || hasEtcdError(error, 'PermissionDenied')) {
    return 'top needs a user with the root role: give --user=root or its certificate';
  }
  return error.hint?.replace(/^.*?: /, '') ?? error.message;
}
