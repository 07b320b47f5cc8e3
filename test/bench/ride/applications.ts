/**
 * The applications of a trial. Most kinds run three times, so that each member has one.
 *
 * - A writer, in Go and in Python, holds a lock, watches the busy key and writes without retries.
 *   A seventh names all endpoints.
 * - The crowd's clients have a password and a lease.
 * - A quiet watch follows a key that does not change, with and without `progress_notify`.
 * - One watch follows the busy key with `WithRequireLeader`.
 * - A standby waits for a held lock. It holds nothing, so no comparison with Go etcd counts it.
 * - A JSON client lists, watches, and starts over when the watch ends, as Patroni does. A second
 *   one names its member.
 * - The one dead client is killed at the event, and leaves a lease that must end in time.
 */
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeConnectionSecret } from '../../clients/application/connection-secret.ts';
import { type EntryKind, Journal } from '../../clients/application/journal.ts';
import { commonPython } from '../../clients/python-packages.ts';
import { peerProgram, repositoryRoot } from '../../support/processes/peers.ts';
import { login, type Node, type RideCluster, type Role } from './cluster.ts';
import type { Service } from './service.ts';

export const keys = {
  busy: '/app/beat',
  quiet: '/app/quiet',
  /** The prefix of the locks and leases that applications hold. */
  locks: '/app/locks/',
  /** The prefix of the locks that standbys wait for. */
  queues: '/app/queues/',
};
export const callTimeoutMs = 5_000;
/** A standby's lease outlasts every fault. */
export const ttlSeconds = { usual: 10, standby: 60 };

export type Load = {
  /** Each member's limit. The Go writers then write as fast as they can. */
  readonly cpus?: number;
  /** The crowd's clients on each member. Every one costs Go etcd two bcrypts at the start. */
  readonly crowd?: number;
};

type Blueprint = {
  /** `-kind` of test/clients/go/application, or the same writer in Python. */
  readonly program: string;
  readonly flags?: (load: Load) => readonly string[];
  /** The gateway refuses a certificate that has a name. */
  readonly user: 'certificate' | 'password' | 'password, nameless certificate';
  /** The default is one application on each member, behind the Service. */
  readonly route?:
    | 'through the Service'
    | 'names its member'
    | 'names all members'
    | 'only on the witness';
  /** The entries that show that it has started. */
  readonly shows: readonly EntryKind[];
};

const goWriter = {
  program: 'writer',
  flags: ({ cpus }) =>
    cpus === undefined ? ['-writers=2', '-pause=20ms'] : ['-writers=8', '-pause=0'],
  user: 'password',
  shows: ['wrote', 'event', 'locked'],
} as const satisfies Blueprint;
const json = { program: 'json', user: 'password, nameless certificate', shows: ['event'] } as const;
const quiet = {
  flags: () => [`-watch=${keys.quiet}`],
  user: 'certificate',
  shows: ['watch-stream'],
} as const;

const blueprints = {
  go: goWriter,
  python: { program: 'python', user: 'certificate', shows: goWriter.shows },
  'all-endpoints': { ...goWriter, route: 'names all members' },
  crowd: {
    program: 'crowd',
    flags: ({ crowd = 7 }) => [`-clients=${crowd}`],
    user: 'password',
    shows: ['locked'],
  },
  'quiet-watch': { ...quiet, program: 'quiet-watch' },
  'progress-watch': { ...quiet, program: 'progress-watch' },
  'leader-watch': { program: 'leader-watch', user: 'certificate', shows: ['event'] },
  standby: {
    ...quiet,
    program: 'waiting-lock',
    flags: () => [`-lease-seconds=${ttlSeconds.standby}`],
  },
  json,
  'direct-json': { ...json, route: 'names its member' },
  dead: {
    program: 'crowd',
    user: 'certificate',
    route: 'only on the witness',
    shows: ['locked'],
  },
} as const satisfies Record<string, Blueprint>;

export type Kind = keyof typeof blueprints;

export type Application = {
  readonly kind: Kind;
  /** The member that it is connected to before the fault; undefined if that is all of them. */
  readonly home: Role | undefined;
  readonly journal: Journal;
};

type Place = { readonly home: Role | undefined; readonly urls: readonly string[] };

export function nameOf(kind: Kind, home: Role | undefined): string {
  return home === undefined ? kind : `${kind}-on-${home}`;
}

/** Starts all at once. The caller disposes of their journals. */
export function startApplications(
  cluster: RideCluster,
  service: Service,
  load: Load,
): readonly Application[] {
  return (Object.keys(blueprints) as Kind[]).flatMap((kind) => {
    const blueprint: Blueprint = blueprints[kind];
    return placesOf(blueprint, cluster, service).map(({ home, urls }) => {
      const secret = writeSecret(blueprint, cluster, urls);
      return { kind, home, journal: start(blueprint, nameOf(kind, home), secret, load) };
    });
  });
}

export function hasStarted({ kind, journal }: Application): Promise<void> {
  return journal.shows(blueprints[kind].shows);
}

function placesOf(
  { route = 'through the Service' }: Blueprint,
  cluster: RideCluster,
  service: Service,
): readonly Place[] {
  const { nodes } = cluster;
  const behindService = ({ role, ports }: Node) => ({ home: role, urls: [service.urlTo(ports)] });
  switch (route) {
    case 'through the Service':
      return nodes.map(behindService);
    case 'only on the witness':
      return [behindService(cluster.node('witness'))];
    case 'names its member':
      return nodes.map(({ role, member }) => ({ home: role, urls: [member.clientUrl] }));
    case 'names all members':
      return [{ home: undefined, urls: nodes.map(({ member }) => member.clientUrl) }];
  }
}

function writeSecret({ user }: Blueprint, { ca }: RideCluster, urls: readonly string[]): string {
  const ownLogin = user === 'certificate' ? { username: login.username } : login;
  const secret = writeConnectionSecret(ca, urls, ownLogin);
  if (user === 'password, nameless certificate') {
    const { cert, key } = ca.issue('nameless', '', []);
    copyFileSync(cert, join(secret, 'tls.crt'));
    copyFileSync(key, join(secret, 'tls.key'));
  }
  return secret;
}

function start({ program, flags }: Blueprint, name: string, secret: string, load: Load): Journal {
  if (program === 'python') {
    const script = join(repositoryRoot, 'test/clients/application/application.py');
    const args = [script, secret, name, keys.busy, `${ttlSeconds.usual}`];
    return new Journal(name, commonPython, args);
  }
  // The last of two equal flags counts.
  return new Journal(name, peerProgram('client-application'), [
    `-kind=${program}`,
    `-name=${name}`,
    `-secret=${secret}`,
    `-watch=${keys.busy}`,
    `-timeout=${callTimeoutMs}ms`,
    `-lease-seconds=${ttlSeconds.usual}`,
    ...(flags?.(load) ?? []),
  ]);
}
