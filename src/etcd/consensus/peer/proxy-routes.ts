import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { type HostPort, hostPortText, type Proxy, proxyFor } from '../../../base/net/proxy.ts';

/**
 * A trial is a probe that tells whether a member answers at this URL, directly or through a proxy.
 * Never rejects.
 */
type Trial = (url: string, proxy: Proxy | undefined, signal: AbortSignal) => Promise<boolean>;

type Route = {
  /** Unknown until the member has answered in one of the two ways. */
  way?: 'direct' | 'proxy' | undefined;
  nextTrialMs: number;
  firstTrial?: Promise<void>;
};

/**
 * How long the direct route is tried alone. It is short, because a firewall may silently drop
 * direct connections, and a starting member waits only one second for an answer.
 */
const headStartMs = 250;
const trialMs = 3_000;
const trialPauseMs = 1_000;
/** Far more URLs than a cluster has. Beyond this, the oldest route is forgotten. */
const routesMax = 256;

/**
 * Chooses the route to members that HTTP_PROXY or HTTPS_PROXY covers: directly if the member
 * answers there, otherwise through the proxy. A proxy gets no real request until a probe through it
 * has succeeded, because its own 403 would tell this member that it was removed from the cluster.
 */
export class ProxyRoutes {
  readonly #routes = new Map<string, Route>();
  readonly #trial: Trial;
  readonly #clock: Clock;
  readonly #log: Log;

  constructor(trial: Trial, clock: Clock, log: Log) {
    this.#trial = trial;
    this.#clock = clock;
    this.#log = log;
  }

  /** The proxy for a request now, if any. Starts a trial for later requests when one is due. */
  proxyOf(url: string): Proxy | undefined {
    const proxy = peerProxy(url);
    if (proxy?.scheme !== 'http') return undefined;
    const route = this.#routes.get(url) ?? { nextTrialMs: -Infinity };
    this.#routes.set(url, route);
    const [oldest = ''] = this.#routes.keys();
    if (this.#routes.size > routesMax) this.#routes.delete(oldest);
    if (this.#clock.monotonicMs() >= route.nextTrialMs) {
      const tried = this.#choose(url, proxy, route);
      route.firstTrial ??= tried;
    }
    return route.way === 'proxy' ? proxy : undefined;
  }

  /** Resolves after the first trial. Undefined if there is no choice to make. */
  chosen(url: string): Promise<void> | undefined {
    this.proxyOf(url);
    return this.#routes.get(url)?.firstTrial;
  }

  /** A member that answers in neither way keeps its route. */
  async #choose(url: string, proxy: Proxy, route: Route): Promise<void> {
    const before = route.way;
    route.nextTrialMs = Infinity;
    const direct = this.#trial(url, undefined, this.#clock.timeout(trialMs));
    const late = before === undefined ? [this.#clock.after(headStartMs)] : [];
    const proxied = Promise.race([direct, ...late]).then(
      (isDirect) => isDirect !== true && this.#trial(url, proxy, this.#clock.timeout(trialMs)),
    );
    const ifAnswered = async (trial: Promise<boolean>, way: Route['way']) =>
      (await trial) ? way : Promise.reject(new Error('no answer'));
    const ways = [ifAnswered(direct, 'direct'), ifAnswered(proxied, 'proxy')];
    route.way = await Promise.any(ways).catch(() => before);
    route.nextTrialMs = this.#clock.monotonicMs() + trialPauseMs;
    if (route.way === before) return;
    const how = route.way === 'proxy' ? 'through' : 'without';
    this.#log.info(`a member is dialed ${how} the proxy`, { url, proxy: hostPortText(proxy) });
  }
}

/** The proxy through which etcd would reach a peer URL, and the member's address. */
export function peerProxy(peerUrl: string): (Proxy & { readonly to: HostPort }) | undefined {
  const url = URL.parse(peerUrl);
  if (url?.protocol !== 'http:' && url?.protocol !== 'https:') return undefined;
  const scheme = url.protocol === 'http:' ? 'http' : 'https';
  const port = Number(url.port || (scheme === 'http' ? 80 : 443));
  const to = { host: url.hostname.replace(/^\[(.*)\]$/, '$1'), port };
  const proxy = proxyFor(scheme, to);
  return proxy && { ...proxy, to };
}
