import type { LookupAddress } from 'node:dns';
import { lookup as askCLibrary, Resolver } from 'node:dns/promises';
import { readFileSync } from 'node:fs';
import { isIP, type LookupFunction } from 'node:net';
import { hostname } from 'node:os';
import { type Clock, systemClock } from '../clock.ts';

/** What lookups need from the machine. */
export type NameSystem = {
  readonly clock: Clock;
  /** The text of a file in /etc, or empty. */
  readonly readSettings: (file: 'hosts' | 'resolv.conf' | 'nsswitch.conf') => string;
  /** Name servers in place of those in resolv.conf. */
  readonly servers?: readonly string[];
  readonly askCLibrary: (name: string) => Promise<readonly string[]>;
  /** On other systems, the files in /etc do not tell how names are resolved. */
  readonly isLinux: boolean;
};

/** Go's timeout for one query to the name servers. */
const questionMs = 5_000;
/** Within that timeout, a query is repeated after one second and after three. */
const repeats = { timeout: 1_000, tries: 4 };
/** Go's interval for rereading the settings. */
const settingsMs = 5_000;
/** Far more names than a process dials at once. Further lookups fail. */
const pendingMax = 1_024;

const reasons = {
  ENOTFOUND: 'no such host',
  ETIMEOUT: 'i/o timeout',
  ESERVFAIL: 'server misbehaving',
  ECONNREFUSED: 'no name server can be reached',
  EBUSY: 'too many lookups at once',
};

/** A name did not resolve. The message is Go's. */
export class LookupError extends Error {
  /**
   * Never ECONNREFUSED: a name server that refuses connections must not look like a member that
   * refuses them.
   */
  readonly code: 'ENOTFOUND' | 'EAI_AGAIN';
  readonly syscall = 'getaddrinfo';

  constructor(name: string, cause: keyof typeof reasons) {
    super(`lookup ${name}: ${reasons[cause]}`);
    this.code = cause === 'ENOTFOUND' ? cause : 'EAI_AGAIN';
  }
}

/**
 * Resolves names as Go's own resolver does: through /etc/hosts and the name servers, on the event
 * loop. Node's `dns.lookup` cannot be cancelled, and holds one of its two threads for as long as a
 * name server is silent. One dead name could thus keep all other lookups waiting. Here each name
 * has at most one lookup under way, which its callers share, and no lookup waits for another.
 */
export class NameLookup {
  readonly #system: NameSystem;
  readonly #pending = new Map<string, Promise<readonly string[]>>();
  #settings: (Settings & { readonly readAtMs: number }) | undefined;

  constructor(system: NameSystem) {
    this.#system = system;
  }

  /** The addresses of a host, IPv4 first; there is at least one. Rejects with a LookupError. */
  async addresses(host: string): Promise<readonly string[]> {
    const bare = host.replace(/^\[(.*)\]$/, '$1');
    if (isIP(bare) !== 0) return [bare];
    const found = await this.#shared('name', host, () => this.#find(host));
    return found.toSorted((a, b) => isIP(a) - isIP(b));
  }

  /** The names of an address, without a final dot. Rejects with a LookupError. */
  async names(address: string): Promise<readonly string[]> {
    const listed = this.#current().hosts.flatMap(([own, ...names]) =>
      own === address ? names : [],
    );
    if (listed.length > 0) return listed;
    return await this.#shared('address', address, () =>
      this.#ask(address, (resolver) => [resolver.reverse(address)]),
    );
  }

  /**
   * A function for the `lookup` option of sockets. `failed` is called even if the socket has given
   * up.
   */
  forSockets(failed?: (host: string, error: Error) => void): LookupFunction {
    return (host, options, answer) => {
      const succeed = (addresses: readonly string[]): void => {
        const all = addresses.map((address) => ({ address, family: isIP(address) }));
        const { address, family } = all[0] as LookupAddress;
        if (options.all === true) answer(null, all);
        else answer(null, address, family);
      };
      this.addresses(host).then(succeed, (error: Error) => {
        failed?.(host, error);
        answer(error, []);
      });
    };
  }

  #shared(kind: string, name: string, find: () => Promise<readonly string[]>) {
    const key = `${kind} ${name}`;
    const begun = this.#pending.get(key);
    if (begun !== undefined) return begun;
    if (this.#pending.size >= pendingMax) return Promise.reject(new LookupError(name, 'EBUSY'));
    const found = find().finally(() => this.#pending.delete(key));
    this.#pending.set(key, found);
    return found;
  }

  async #find(host: string): Promise<readonly string[]> {
    const settings = this.#current();
    const name = host.toLowerCase().replace(/\.$/, '');
    let failure = new LookupError(host, 'ENOTFOUND');
    const noted = (error: LookupError): readonly string[] => {
      if (failure.code === 'ENOTFOUND') failure = error;
      return [];
    };
    for (const source of settings.sources) {
      if (source === 'files') {
        const listed = settings.hosts.filter((line) => line.includes(name, 1));
        if (listed.length > 0) return listed.map(([address = '']) => address);
      }
      for (const full of source === 'dns' ? fullNames(host, settings) : []) {
        const both = (resolver: Resolver) => [resolver.resolve4(full), resolver.resolve6(full)];
        const found = await this.#ask(host, both).catch(noted);
        if (found.length > 0) return found;
      }
      // Skip the C library after a timeout. It would ask the same silent name server, and hold a
      // thread meanwhile.
      if (source === 'others' && !failure.message.endsWith(reasons.ETIMEOUT)) {
        return await this.#askCLibrary(host);
      }
    }
    throw failure;
  }

  async #ask(name: string, questions: (resolver: Resolver) => Promise<string[]>[]) {
    const resolver = new Resolver(repeats);
    if (this.#system.servers !== undefined) resolver.setServers(this.#system.servers);
    const answered = Promise.allSettled(questions(resolver));
    const answers = await this.#inTime(answered, () => {
      resolver.cancel();
      return answered;
    });
    const found = answers.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
    if (found.length > 0) return found;
    const causes = answers.map((one) => (one.status === 'rejected' ? causeOf(one.reason) : ''));
    throw new LookupError(name, causes.find((one) => one && one !== 'ENOTFOUND') || 'ENOTFOUND');
  }

  /**
   * A call that has timed out stays shared until it returns, so that a name never holds a second
   * thread.
   */
  async #askCLibrary(host: string): Promise<readonly string[]> {
    const asked = this.#shared('library', host, () =>
      this.#system.askCLibrary(host).catch((error: unknown) => {
        throw new LookupError(host, causeOf(error));
      }),
    );
    return await this.#inTime(asked, () => Promise.reject(new LookupError(host, 'ETIMEOUT')));
  }

  async #inTime<T>(work: Promise<T>, late: () => Promise<T>): Promise<T> {
    const done = new AbortController();
    try {
      const timeIsOver = this.#system.clock.after(questionMs, done.signal);
      return await Promise.race([work, timeIsOver.then(late)]);
    } finally {
      done.abort();
    }
  }

  #current(): Settings {
    const nowMs = this.#system.clock.monotonicMs();
    if (this.#settings === undefined || nowMs - this.#settings.readAtMs >= settingsMs) {
      this.#settings = { ...readSettings(this.#system), readAtMs: nowMs };
    }
    return this.#settings;
  }
}

function causeOf(error: unknown): keyof typeof reasons {
  const { code = '' } = error as NodeJS.ErrnoException;
  if (['ENOTFOUND', 'ENODATA', 'EBADNAME'].includes(code)) return 'ENOTFOUND';
  if (code === 'ETIMEOUT' || code === 'ECANCELLED') return 'ETIMEOUT';
  return code === 'ECONNREFUSED' ? code : 'ESERVFAIL';
}

type Settings = {
  /**
   * Where names are looked up, in order. `others` are the sources that only the C library knows,
   * such as mDNS. They come last.
   */
  readonly sources: readonly ('files' | 'dns' | 'others')[];
  /** Each line is an address and its names. */
  readonly hosts: readonly (readonly string[])[];
  readonly search: readonly string[];
  readonly ndots: number;
};

function readSettings({ readSettings: read, isLinux }: NameSystem): Settings {
  const linesOf = (text: string): string[][] =>
    text.split('\n').map(
      (line) =>
        line
          .replace(/[#;].*/, '')
          .toLowerCase()
          .match(/\S+/g) ?? [],
    );
  const undotted = (words: readonly string[]) => words.map((word) => word.replace(/\.$/, ''));
  const resolver = linesOf(read('resolv.conf'));
  const search = resolver.findLast(([word]) => word === 'search' || word === 'domain')?.slice(1);
  const options = resolver.flatMap((line) => (line[0] === 'options' ? line : []));
  const ndots = options.findLast((word) => /^ndots:\d+$/.test(word))?.slice('ndots:'.length);
  const order = /^\s*hosts:(.*)/m.exec(read('nsswitch.conf'))?.[1]?.replace(/\[.*?\]/g, ' ');
  const [named = []] = linesOf(order ?? 'files dns');
  // `resolve` is systemd's resolver, which also answers as the name server in resolv.conf.
  const known = named
    .map((word) => (word === 'resolve' ? 'dns' : word))
    .filter((word) => word === 'files' || word === 'dns');
  const hasOthers = named.some((word) => word !== 'files' && word !== 'dns');
  return {
    sources: isLinux
      ? [...new Set(known), ...(hasOthers ? (['others'] as const) : [])]
      : ['others'],
    hosts: linesOf(read('hosts'))
      .filter(([address = '']) => isIP(address) !== 0)
      .map(undotted),
    search: undotted(search ?? [hostname().replace(/^[^.]*\.?/, '')]).filter((one) => one !== ''),
    ndots: Number(ndots ?? 1),
  };
}

/** The names to ask for, in order, by the rules of resolv.conf(5) for `search` and `ndots`. */
function fullNames(host: string, { search, ndots }: Settings): readonly string[] {
  if (host.endsWith('.')) return [host];
  const longer = search.map((domain) => `${host}.${domain}`);
  return host.split('.').length > ndots ? [host, ...longer] : [...longer, host];
}

/** The lookups of this process. */
export const nameLookup = new NameLookup({
  clock: systemClock,
  isLinux: process.platform === 'linux',
  askCLibrary: async (name) => (await askCLibrary(name, { all: true })).map((one) => one.address),
  readSettings: (file) => {
    try {
      return readFileSync(`/etc/${file}`, 'utf8');
    } catch {
      return '';
    }
  },
});
