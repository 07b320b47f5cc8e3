/**
 * Every copy of the cluster's data: on disks and at the backup destination. It answers the pods
 * that read those, and judges whether the best copy that still exists is the one that serves.
 */
import type { V1Container } from '@kubernetes/client-node';
import {
  type HistorySummary,
  readHistories,
} from '../../../../src/base/reports/history-summary.ts';
import type { MemberData } from '../../../../src/base/reports/member-data.ts';
import type { StreamReport } from '../../../../src/base/reports/stream-report.ts';
import { revisionBump } from '../../../../src/base/revision-bump.ts';
import { AuthModel } from '../auth-model.ts';
import type { World } from '../cluster-model.ts';
import type { Volume } from '../objects.ts';

type Snapshot = { readonly name: string; readonly revision: number };
type History = { -readonly [Key in keyof HistorySummary]: HistorySummary[Key] } & {
  /** How many quorum recoveries came before it. */
  readonly recoveries: number;
  readonly snapshots: Snapshot[];
};
type Point = { readonly history: History; readonly revision: number; readonly bumpFrom: number };

export class StoredData {
  /** The content of each PersistentVolume. Their class retains them. */
  readonly disks = new Map<string, Volume>();
  /** What a disk's member knew when it last ran. */
  readonly #onDisk = new Map<string, MemberData>();
  readonly #histories: History[] = [];
  /** The users at the end of each history. */
  readonly #users = new Map<string, AuthModel>();
  /** The cluster that has the data which applications last wrote. */
  #rightful = 'c1';
  #last = { clusterID: 'c1', began: 'founded' };
  /** What the present founder restores. */
  #source: Point | undefined;
  /** Set while a person goes back or starts empty on purpose. */
  isDeliberate = false;
  readonly #world: World;

  constructor(world: World, original?: StoredData) {
    this.#world = world;
    world.revisions.areModelled = false;
    if (original === undefined) return;
    this.disks = structuredClone(original.disks);
    this.#onDisk = new Map(original.#onDisk);
    this.#histories = structuredClone(original.#histories);
    this.#users = new Map(original.#users);
    this.#rightful = original.#rightful;
    this.#last = original.#last;
  }

  get #clusterID(): string {
    return this.#world.clusterId.toString(16);
  }

  get #now(): string {
    return new Date(this.#world.clock.wallMs()).toISOString();
  }

  /** False while an empty successor runs. */
  get isBack(): boolean {
    return this.#clusterID === this.#rightful;
  }

  /** Comes after the world's tick. */
  tick(isStreaming: boolean): void {
    const world = this.#world;
    if (!world.hasQuorum) return;
    if (this.#last.clusterID !== this.#clusterID) this.#judgeNewCluster();
    const ids = (isLearner: boolean) =>
      world.members.filter((one) => one.isLearner === isLearner).map(({ id }) => id.toString(16));
    for (const [name, { memberId, term, index }] of this.disks) {
      if (memberId === 0n || !world.runs(memberId)) continue;
      const member = { clusterID: this.#clusterID, memberID: memberId.toString(16) };
      const log = { term, index, revision: index, writtenAt: this.#now };
      this.#onDisk.set(name, { ...member, voters: ids(false), learners: ids(true), ...log });
    }
    if (isStreaming) this.#store();
  }

  /** A cluster has formed from a backup, or empty. */
  #judgeNewCluster(): void {
    const [world, source] = [this.#world, this.#source];
    const best = this.#histories.findLast(({ clusterID }) => clusterID === this.#rightful);
    const hasDisk = [...this.disks.keys()].some((name) => this.#isCurrent(name));
    const isBest = source?.history === best && source?.revision === best?.revision;
    if (hasDisk && !this.isDeliberate)
      world.accuse(
        `${source ? 'restores a backup' : 'starts empty'}, although a volume has the data`,
      );
    if (source && !isBest && !this.isDeliberate)
      world.accuse(
        `restores revision ${source.revision} of ${source.history.id}, not ${best?.revision} of ${best?.id}`,
      );
    this.#last = { clusterID: this.#clusterID, began: source ? 'restored' : 'founded' };
    if (source === undefined) return;
    this.#rightful = this.#clusterID;
    for (const history of this.#histories) history.isGivenUp = true;
    world.committed = Math.max(source.revision, source.bumpFrom) + revisionBump;
    Object.assign(world.volumeOf(world.leader) ?? {}, { index: world.committed });
  }

  /** Whether this disk belongs to a voter of the rightful cluster, as that last ran. */
  #isCurrent(name: string): boolean {
    const own = [...this.#onDisk.values()].filter(({ clusterID }) => clusterID === this.#rightful);
    const [furthest] = own.sort((a, b) => b.term - a.term || b.index - a.index);
    const data = this.#onDisk.get(name);
    return data?.clusterID === this.#rightful && furthest?.voters.includes(data.memberID) === true;
  }

  /** A member's pod has mounted this disk. */
  judgeStart(member: string, disk: string): void {
    const { clusterID = this.#clusterID } = this.#onDisk.get(disk) ?? {};
    if (clusterID !== this.#clusterID)
      this.#world.accuse(
        `starts ${member} on data of cluster ${clusterID}, not ${this.#clusterID}`,
      );
  }

  judgeDeletion(claim: string | undefined, disk = ''): void {
    const data = this.#onDisk.get(disk);
    if (data && (data.clusterID !== this.#clusterID || data.index > this.#world.committed))
      this.#world.accuse(`deletes ${claim}, which has data that the cluster lacks`);
  }

  /** The result of `db identify`. */
  identify(disk = ''): object | undefined {
    return this.disks.get(disk)?.isDamaged ? undefined : (this.#onDisk.get(disk) ?? {});
  }

  #store(): History {
    const { recoveries, committed: revision, auth } = this.#world;
    const clusterID = this.#clusterID;
    let history = this.#histories.findLast((one) => one.clusterID === clusterID);
    if (history?.recoveries !== recoveries.size) {
      const began = history ? 'forced' : this.#last.began;
      if (history) history.isGivenUp = true;
      history = this.#begin(clusterID, began);
    }
    if (this.#users.get(history.id)?.revision !== auth.revision)
      this.#users.set(history.id, auth.copy());
    return Object.assign(history, { revision, time: this.#now, isGivenUp: false });
  }

  #begin(clusterID: string, began: string): History {
    const id = `${String(this.#histories.length + 1).padStart(4, '0')}abcd`;
    const { size: recoveries } = this.#world.recoveries;
    const history = {
      id,
      clusterID,
      began,
      site: 'db/main',
      revision: 1,
      time: this.#now,
      recoveries,
      snapshots: [],
    };
    this.#histories.push(history);
    return history;
  }

  /** A copy of the cluster runs elsewhere, and backs up to the same prefix. */
  addDrill(): void {
    const drill = this.#begin('d1', 'restored');
    // It goes further than the cluster ever will, both in revisions and in time.
    Object.assign(drill, {
      revision: 100 * revisionBump,
      time: '2030-01-01T00:00:00.000Z',
      site: 'drill/main',
    });
  }

  #summaries(): readonly HistorySummary[] {
    return readHistories(this.#histories) ?? [];
  }

  /** The report of `backup save`; undefined without a quorum. */
  save(): object | undefined {
    if (!this.#world.hasQuorum) return undefined;
    const { id: history, clusterID: clusterId, revision, snapshots } = this.#store();
    const name = `${history}-rev-${revision}`;
    snapshots.push({ name, revision });
    const times = { savedAt: this.#now, verifiedAt: this.#now };
    const file = { member: '', version: '3.7.0', keys: 1, bytes: 1, sha256: '', isEncrypted: true };
    const histories = this.#summaries();
    return { backup: { name, clusterId, revision, history, histories, ...times, ...file } };
  }

  streamReport(): StreamReport {
    const histories = this.#summaries();
    const restorable = histories.map(({ id: history, clusterID, revision, time }) => {
      const from = { fromRevision: 1, fromTime: new Date(0).toISOString() };
      return { clusterID, history, ...from, toRevision: revision, toTime: time };
    });
    return { problem: '', coverage: { restorable, gaps: [], histories } };
  }

  /** What `backup restore` takes with these arguments; undefined if it refuses. */
  select({ args: [location = '', ...flags] = [] }: V1Container): Point | undefined {
    const valueOf = (flag: string) =>
      flags.find((one) => one.startsWith(`${flag}=`))?.split('=')[1];
    const bumpFrom = Number(valueOf('--bump-from') ?? 0);
    for (const history of this.#histories) {
      const named = history.snapshots.find(({ name }) => location.endsWith(`/${name}.snapshot`));
      if (named) return { history, revision: named.revision, bumpFrom };
    }
    const allowed = this.#histories
      .filter(({ id }) => id === (valueOf('--history') ?? id))
      .filter(({ clusterID }) => clusterID === (valueOf('--cluster-id') ?? clusterID));
    const history = allowed.at(-1);
    if (history === undefined || allowed.some((one) => one.clusterID !== history.clusterID)) return;
    return { history, revision: Number(valueOf('--to-revision') ?? history.revision), bumpFrom };
  }

  /** A founder is about to start, with this init container or none. */
  prepareFounder(restore: V1Container | undefined): void {
    this.#source = restore && this.select(restore);
    if (restore && !this.#source) this.#world.accuse('restores from a source that fits no history');
    this.#world.savedAuth = this.#users.get(this.#source?.history.id ?? '') ?? new AuthModel();
  }

  /** The result file of a founder's restore. */
  get restored(): object {
    const { history, revision } = this.#source ?? {};
    return { clusterId: this.#clusterID, history: history?.id, revision };
  }
}
