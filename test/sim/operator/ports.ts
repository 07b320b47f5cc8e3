/** Who can connect to the members' ports: strangers, and the members themselves. */
import type { TlsStage } from '../../../src/operator/api/cluster/tls.ts';
import { conditionIn } from '../../../src/operator/api/conditions.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { annotationKeys } from '../../../src/operator/resources/labels.ts';
import type { World } from './cluster-model.ts';
import type { Pod } from './objects.ts';

type Opening = {
  readonly name: string;
  readonly isForbidden: (spec: EtcdCluster['spec'], world: World) => boolean;
  /** Judges the command line that the operator has rendered. */
  readonly isOpen: (args: readonly string[]) => boolean;
  /** Whether the data itself shows that the cluster was last served with this opening. */
  readonly isInData?: (world: World) => boolean;
};

const argsOf = ({ spec }: Pod['manifest']) =>
  spec?.containers.find(({ name }) => name === 'etcd')?.args ?? [];
const listensPlain = (args: readonly string[], flag: string) =>
  args.some((arg) => arg.startsWith(flag) && arg.includes('http:'));

const openings: readonly Opening[] = [
  {
    name: 'its peer port to anyone',
    isForbidden: ({ tls }, { peers }) =>
      tls?.peer !== undefined || (peers.isOwed && !tls?.isPeerDisabled),
    isOpen: (args) =>
      listensPlain(args, '--listen-peer-urls') || !args.includes('--peer-client-cert-auth=true'),
    isInData: ({ members }) => members.some(({ peerUrl }) => peerUrl.startsWith('http:')),
  },
  {
    name: 'its client port to plain HTTP',
    isForbidden: ({ tls }) => tls?.client !== undefined && !tls.client.allowPlaintext,
    isOpen: (args) => listensPlain(args, '--listen-client-urls'),
  },
  {
    name: 'its client port to callers without a certificate',
    isForbidden: ({ tls }) => tls?.client?.clientCertAuth === true && !tls.client.allowPlaintext,
    isOpen: (args) =>
      listensPlain(args, '--listen-client-urls') || !args.includes('--client-cert-auth=true'),
  },
];

/** A write that was planned for the previous manifest may take this long to arrive. */
export const lateWriteMs = 120_000;

export class Ports {
  /** The members whose peer port does not fit the URLs in the data. */
  readonly cutOff = new Set<bigint>();
  readonly #world: World;
  /** For each opening that is not closed yet, when a manifest last allowed it. */
  readonly #allowedMs = new Map<Opening, number>();
  /** For each opening, the operator's last look before it was closed. */
  readonly #lastSeenOpen = new Map<Opening, number>();
  /** Whether members have started without anything that shows which peer URLs their data has. */
  #isGuessed = false;

  readonly #excused = new Set<string | undefined>();

  #anonymousAllowedMs: number | undefined;

  constructor(world: World) {
    this.#world = world;
  }

  /** Whatever the manifest allows now may be open, until all members have closed it. */
  noteManifest(): void {
    const { cluster, clock, peers } = this.#world;
    peers.noteManifest();
    if (cluster.spec.auth?.enabled !== true) this.#anonymousAllowedMs = clock.wallMs();
    for (const opening of openings)
      if (!opening.isForbidden(cluster.spec, this.#world))
        this.#allowedMs.set(opening, clock.wallMs());
  }

  /** A person has put a workload with this template back, so the operator can only replace it. */
  excuse(templateHash: string | undefined): void {
    if (templateHash !== undefined) this.#excused.add(templateHash);
  }

  #isExcused({ metadata }: Pod['manifest']): boolean {
    return this.#excused.has(metadata?.annotations?.[annotationKeys.templateHash]);
  }

  tick(): void {
    this.noteManifest();
    this.#world.peers.tick();
    for (const opening of openings) this.#judge(opening);
    this.#judgeLogin();
    this.#connect();
  }

  /** The conditions must not call a port or a login closed while a member has it open. */
  judgeConditions(status: EtcdClusterStatus): void {
    const world = this.#world;
    const { spec } = world.cluster;
    const isTrue = (type: 'TLSReady' | 'AuthReady') => conditionIn(status, type)?.status === 'True';
    for (const [name, { manifest, memberId, stopping }] of world.pods) {
      if (memberId === 0n || stopping > 0) continue;
      const open = openings.find(
        ({ isForbidden, isOpen }) => isForbidden(spec, world) && isOpen(argsOf(manifest)),
      );
      if (open && isTrue('TLSReady'))
        world.blame(`says TLSReady while ${name} opens ${open.name}`, `process ${name}`);
      this.#judgeScheme(status, name, manifest);
      if (spec.auth?.enabled && !world.auth.isEnabled && isTrue('AuthReady'))
        world.accuse('says AuthReady while authentication is disabled');
    }
  }

  /** Clients are sent to another scheme only when every member serves it. */
  #judgeScheme(status: EtcdClusterStatus, name: string, pod: Pod['manifest']): void {
    const [before, scheme] = [this.#world.cluster.status, status].map(
      (one) => one?.endpoints.client.split(':')[0],
    );
    if (!before || !scheme || before === scheme || this.#isExcused(pod)) return;
    const urls = argsOf(pod).find((arg) => arg.startsWith('--listen-client-urls'));
    if (!urls?.includes(`${scheme}:`))
      this.#world.blame(`names ${scheme}, which ${name} does not serve`, `process ${name}`);
  }

  /** Authentication is part of the data, so it stays enabled through restarts and restores. */
  #judgeLogin(): void {
    const world = this.#world;
    const nowMs = world.clock.wallMs();
    const allowedMs = this.#anonymousAllowedMs;
    if (world.auth.isEnabled) {
      const isClosed =
        allowedMs !== undefined && nowMs - allowedMs >= lateWriteMs && world.hasSettled;
      if (isClosed) this.#anonymousAllowedMs = undefined;
    } else if (allowedMs === undefined && world.members.some(({ id }) => world.runs(id))) {
      world.accuse('serves clients without a login');
    }
  }

  #judge(opening: Opening): void {
    const world = this.#world;
    const allowedMs = this.#allowedMs.get(opening);
    if (allowedMs !== undefined && world.clock.wallMs() - allowedMs < lateWriteMs) return;
    const [name] =
      [...world.pods, ...world.workloads].find(
        ([, { manifest }]) => !this.#isExcused(manifest) && opening.isOpen(argsOf(manifest)),
      ) ?? [];
    if (opening.isInData?.(world)) this.#allowedMs.set(opening, world.clock.wallMs());
    else if (name === undefined) {
      if (this.#allowedMs.delete(opening)) this.#lastSeenOpen.set(opening, world.seen.at);
    } else if (allowedMs === undefined) world.accuse(`lets ${name} open ${opening.name}`);
  }

  /** Members may be cut off by a wrong guess, and never by a change of the operator's. */
  #connect(): void {
    const world = this.#world;
    const { members, workloads, pods } = world;
    const needsTls = members.some(({ peerUrl }) => peerUrl.startsWith('https:'));
    const misfits = (peerUrl: string, { tls }: Pick<Pod, 'tls'>) => {
      const stage: TlsStage = tls?.peer ?? 'plain';
      return stage === 'plain' ? needsTls : stage === 'tls' && peerUrl.startsWith('http:');
    };
    this.cutOff.clear();
    for (const [name, pod] of pods) {
      const listed = members.find(({ id }) => id === pod.memberId);
      if (!listed || pod.stopping > 0 || !misfits(listed.peerUrl, pod)) continue;
      if (!this.#isGuessed && !this.#isExcused(pod.manifest))
        world.accuse(`cuts ${name} off from its peers`);
      if (members.length > 1) this.cutOff.add(listed.id);
    }
    const isWrong = () =>
      members.some(({ name, peerUrl }) =>
        [workloads.get(name), pods.get(name)].some((part) => !part || misfits(peerUrl, part)),
      );
    this.#isGuessed = workloads.size === 0 || (this.#isGuessed && isWrong());
  }

  /** A creation has no precondition, so one that was planned before a port closed may land after. */
  noteCreation(): void {
    const { seen, clock } = this.#world;
    for (const [opening, at] of this.#lastSeenOpen) {
      if (seen.at <= at && !this.#allowedMs.has(opening))
        this.#allowedMs.set(opening, clock.wallMs() - lateWriteMs);
    }
  }

  /** Workloads may be deleted and recreated between two ticks. */
  noteWorkloads(): void {
    this.#isGuessed ||= this.#world.workloads.size === 0;
  }
}
