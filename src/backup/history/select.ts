/**
 * Resolves every way to ask for a restore to one history and revision, or refuses.
 *
 * A history is one unbroken sequence of a cluster's revisions; a restore begins a new one. A
 * destination, the folder or bucket of the backups, may hold several histories. A history is
 * current unless a later one has replaced it, or a person has given it up with `backup give-up`.
 */

import { describeHistory } from '../../base/reports/history-summary.ts';
import type { RestoreChoice, RestoreRefusal } from '../../base/reports/restore-refusal.ts';
import { inShell } from '../../base/text/in-shell.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import { type Backup, isIntact, snapshotFile } from '../destination/backups.ts';
import { snapshotSuffix } from '../destination/metadata.ts';
import { joined } from '../destination/series.ts';
import type { Work } from '../work/work.ts';
import type { Catalog } from './catalog.ts';
import { historyText, orphanText, summaryOf } from './coverage.ts';
import { familyOf } from './families.ts';
import { type History, historyOfRevision, sharedWith } from './histories.ts';
import { currentAmong, currentOf, lastStoredMs } from './lines.ts';
import { momentsAt, unknownTimeMessage } from './moments.ts';
import { plansTo, plansToEnd, type RestorePlan, reachOf, unreachableMessage } from './reach.ts';

export type Point =
  /** The named backup, or else the newest intact one, without later changes. */
  | { readonly kind: 'snapshot' }
  | { readonly kind: 'latest' }
  | { readonly kind: 'revision'; readonly revision: number }
  | { readonly kind: 'time'; readonly atMs: number };

/** Each field that is set narrows the choice. */
export type Wanted = {
  readonly point: Point;
  readonly name?: string | undefined;
  readonly clusterId?: string | undefined;
  readonly history?: string | undefined;
  /**
   * Where the users and roles come from: `snapshot`, or the name of a file of users that `backup
   * stream` wrote. By default they are taken as they were at the restored revision or time.
   */
  readonly usersFrom?: string | undefined;
  /** Only the keys with this prefix are taken. It does not narrow the choice. */
  readonly keyPrefix?: string | undefined;
  /**
   * Set if no person sees the warnings. Backups of several clusters are then refused even when only
   * the newest snapshot is wanted, because that snapshot may come from a cluster that was restored
   * as a test.
   */
  readonly isUnattended?: boolean;
};

export type Choice = {
  readonly history: History;
  readonly revision: number;
  /**
   * The ways to restore the revision, each a snapshot with change files. The best plan comes first,
   * and there is at least one. All plans lead to the same data.
   */
  readonly plans: readonly RestorePlan[];
  readonly warnings: readonly string[];
  /** Set if the newest data was asked for, but another history has begun or stored data later. */
  readonly later?: History;
};

export type Choosing = Work & {
  /** Formats the flags of one choice for a refusal. By default it gives a whole restore command. */
  readonly choiceText?: (flags: string) => string;
};

type Scope = {
  readonly work: Choosing;
  /** All histories. If the request names a backup, all other backups are left out of them. */
  readonly all: readonly History[];
  /** The histories that the request allows. */
  readonly allowed: readonly History[];
  /** The allowed histories from which the newest data may come. */
  readonly current: readonly History[];
  /**
   * Whether the request names no history, cluster or backup. Only then does giving up a history
   * exclude it.
   */
  readonly isOpen: boolean;
};

/** The destination has no trace of any backup. */
export class EmptyDestination extends Error {}

/**
 * Several histories or revisions fit the request. `inFields` is the same message for the author of
 * a manifest, with fields instead of flags.
 */
export class Ambiguous extends Failure {
  readonly inFields: string;
  /** The history that was written last comes first. */
  readonly choices: readonly RestoreChoice[];
  readonly code: RestoreRefusal['code'];

  constructor(
    exitCode: number,
    { message, why, code }: Pick<RestoreRefusal, 'code'> & Record<'message' | 'why', string>,
    all: readonly Candidate[],
  ) {
    const timeOf = ({ choice }: Candidate) => Date.parse(choice.history.time);
    const candidates = all.toSorted((a, b) => timeOf(a) - timeOf(b)).slice(-shownMax);
    const way = code === 'fork' ? ['to decide for good, "etcd-ts backup give-up" the others'] : [];
    super(exitCode, [message, ...candidates.map(({ lines }) => lines), ...way].join('\n'));
    this.code = code;
    this.choices = candidates.map(({ choice }) => choice).toReversed();
    const fields = this.choices.map(({ history, toRevision }) => {
      const revision = toRevision === undefined ? '' : `, toRevision: ${toRevision}`;
      return `history: "${history.id}"${revision} for ${describeHistory(history)}`;
    });
    this.inFields = `${why}. Set one of these in the manifest: ${fields.join('; ')}`;
  }
}

type Candidate = { readonly lines: string; readonly choice: RestoreChoice };

/** A refusal or warning names this many of the newest candidates; `list` has all. */
const shownMax = 5;

export async function select(work: Choosing, catalog: Catalog, wanted: Wanted): Promise<Choice> {
  const warnings =
    wanted.name === undefined ? catalog.orphans.slice(-shownMax).map(orphanText) : [];
  let choice: Choice;
  try {
    choice = await selectIn(scopeOf(work, catalog, wanted), wanted);
  } catch (error) {
    for (const warning of warnings) work.say(`Warning: ${warning}`);
    throw error;
  }
  const { id, givenUpMs } = choice.history;
  if (givenUpMs !== undefined)
    warnings.unshift(`history ${id} was given up on ${new Date(givenUpMs).toISOString()}`);
  const family = familyOf(catalog.histories, choice.history);
  const later = laterHistory(currentOf(family, work.site), choice.history, wanted);
  if (later === undefined) return { ...choice, warnings: [...choice.warnings, ...warnings] };
  const warning =
    `history ${later.id} of cluster ${later.clusterId} is later, up to its revision ${later.end}: ` +
    command(work, later, '--latest');
  return { ...choice, later, warnings: [warning, ...choice.warnings, ...warnings] };
}

/**
 * Finds a current history that is later than the chosen history. This ignores what the request
 * names, because a manifest or a script may have kept a choice that was right only once.
 */
function laterHistory(current: readonly History[], chosen: History, wanted: Wanted) {
  if (!wantsNewest(wanted)) return undefined;
  return current
    .filter(({ id, end }) => id !== chosen.id && end > 1)
    .filter((one) => one.id > chosen.id || lastStoredMs(one) > lastStoredMs(chosen))
    .toSorted((a, b) => lastStoredMs(a) - lastStoredMs(b))
    .at(-1);
}

function wantsNewest({ point, name }: Wanted): boolean {
  return point.kind === 'latest' || (point.kind === 'snapshot' && name === undefined);
}

async function selectIn(scope: Scope, { point, name }: Wanted): Promise<Choice> {
  switch (point.kind) {
    case 'snapshot':
      return newestSnapshot(scope, name !== undefined);
    case 'latest':
      return latest(scope);
    case 'revision':
      return atRevision(scope, point.revision);
    case 'time':
      return await atTime(scope, point.atMs);
  }
}

function scopeOf(work: Work, catalog: Catalog, wanted: Wanted): Scope {
  const { name, clusterId, history: id } = wanted;
  const isOpen = (name ?? clusterId ?? id) === undefined;
  const histories = isOpen ? familyOf(catalog.histories) : catalog.histories;
  const moved = currentOf(catalog.histories).filter((one) => !histories.includes(one));
  for (const { clusterId: tenant } of moved.slice(-shownMax))
    work.say(`passing over cluster ${tenant}, which began with one prefix: --cluster-id takes it`);
  const { location } = work.store;
  const isNamed = (backup: Backup): boolean => backup.name === name;
  let allowed = histories.filter(({ end }) => end > 0);
  const narrow = (isKept: (one: History) => boolean, refusal: string): void => {
    const others = allowed;
    allowed = allowed.filter(isKept);
    if (allowed.length > 0) return;
    const only = others.slice(-shownMax).map((one) => historyText(histories, one));
    throw badArguments([`${refusal}, only:`, ...only].join('\n  '));
  };
  if (name !== undefined) {
    allowed = allowed.filter(({ backups }) => backups.some(isNamed));
    if (allowed.length === 0) {
      throw new Error(
        `${location}${name}${snapshotSuffix} is not a backup of "etcd-ts backup save", or has ` +
          'lost its metadata file: "etcd-ts db restore" takes any snapshot of etcd',
      );
    }
  }
  if (allowed.length === 0) {
    const isEmpty = catalog.histories.length + catalog.orphans.length === 0;
    throw new (isEmpty ? EmptyDestination : Error)(`there is no intact backup in ${location}`);
  }
  const such = name === undefined ? 'backup' : `backup ${name}`;
  if (clusterId !== undefined) {
    narrow((one) => one.clusterId === clusterId, `there is no ${such} of cluster ${clusterId}`);
  }
  if (id !== undefined) narrow((one) => one.id === id, `there is no ${such} in history ${id}`);
  const only = (one: History): History =>
    name === undefined ? one : { ...one, backups: one.backups.filter(isNamed) };
  const [all, fitting] = [histories.map(only), allowed.map(only)];
  const standing = currentOf(isOpen ? all : fitting, work.site);
  const current = standing.length > 0 || isOpen ? standing : currentAmong(fitting);
  const scope = { work, all, allowed: fitting, current, isOpen };
  assertOneCluster(scope, wanted);
  return scope;
}

/**
 * Refuses a request that fits several clusters. For the newest data, only the current histories
 * count. A revision number does not say which cluster is meant. Neither does a time, unless each
 * cluster was restored from the previous cluster: `atTime` then refuses only if two clusters cover
 * that time.
 */
function assertOneCluster(scope: Scope, wanted: Wanted): void {
  const { point, isUnattended } = wanted;
  const fitting = wantsNewest(wanted) ? scope.current : scope.allowed;
  const ids = [...new Set(fitting.map((one) => one.clusterId))];
  if (ids.length <= 1 || (point.kind === 'snapshot' && !isUnattended)) return;
  const leadsTo = (last: History) => fitting.every(({ id }) => sharedWith(scope.all, last, id) > 0);
  if (point.kind === 'time' && scope.current.length === 1 && scope.current.every(leadsTo)) return;
  const why = 'there are backups of several clusters';
  const message =
    `${why}: say --cluster-id, one of ${ids.join(', ')}; ` +
    'or take one of these, with your other flags:';
  const code = scope.isOpen && wantsNewest(wanted) ? 'fork' : undefined;
  const candidates = fitting.map((one) => candidate(scope, one, pointFlag(point)));
  throw new Ambiguous(exitCodes.badArguments, { message, why, code }, candidates);
}

function newestSnapshot(scope: Scope, isNamed: boolean): Choice {
  const history = onlyCurrent(scope, '');
  const { backups } = history;
  // A named backup is tried even if it is marked as damaged: it may have been repaired.
  const backup = isNamed ? backups[0] : backups.findLast(isIntact);
  if (backup === undefined) {
    const place = scope.allowed.length > 1 ? `history ${history.id}` : scope.work.store.location;
    const words = `there is no intact backup in ${place}`;
    throw new Error(withOthers(scope, history, words, ''));
  }
  const { revision } = backup.metadata;
  const damaged = backups.findLast(({ metadata }) => metadata.revision > revision);
  const warnings = [
    ...(damaged ? [`the newer ${snapshotFile(damaged)} is damaged and was passed over`] : []),
    ...unrestoredDataWarnings(scope, history),
  ];
  return { history, revision, plans: [{ backup, files: [], toRevision: undefined }], warnings };
}

function latest(scope: Scope): Choice {
  const history = onlyCurrent(scope, '--latest');
  const plans = plansToEnd(history);
  if (plans.length > 0) {
    return {
      history,
      revision: history.end,
      plans,
      warnings: unrestoredDataWarnings(scope, history),
    };
  }
  const last = reachOf(history).at(-1)?.last;
  const why =
    last === undefined ? 'it has no intact backup' : `what follows ${last} is damaged or lost`;
  const lines = [
    `history ${history.id} reached revision ${history.end}, but ${why}`,
    ...(last === undefined ? [] : [`  ${command(scope.work, history, `--to-revision=${last}`)}`]),
  ];
  throw new Error(withOthers(scope, history, lines.join('\n'), '--latest'));
}

function onlyCurrent(scope: Scope, flag: string): History {
  const { work, allowed, current, isOpen } = scope;
  const [only] = current;
  if (only !== undefined && current.length === 1) return only;
  const { location } = work.store;
  if (only === undefined) {
    const candidates = currentAmong(allowed).map((one) => candidate(scope, one, flag));
    throw ambiguous(`every history in ${location} was given up`, candidates, 'all-given-up');
  }
  throw ambiguous(
    `${location} holds ${current.length} histories, and none continues the others`,
    current.map((one) => candidate(scope, one, flag)),
    isOpen ? 'fork' : undefined,
  );
}

/** Warns about the histories that have data which the chosen history may lack. */
function unrestoredDataWarnings({ all, allowed }: Scope, chosen: History): readonly string[] {
  return allowed
    .filter(({ givenUpMs }) => givenUpMs === undefined)
    .filter((one) => one.id < chosen.id && one.end > Math.max(1, sharedWith(all, chosen, one.id)))
    .slice(-2)
    .map(({ id, end }) => {
      return `history ${id} has other changes, up to its revision ${end}: --history=${id} restores it`;
    });
}

function atRevision(scope: Scope, revision: number): Choice {
  const { all, allowed } = scope;
  // A history that had this revision counts even if the revision can no longer be restored from it.
  const byMaker = Map.groupBy(allowed, (one) => historyOfRevision(all, one, revision));
  byMaker.delete(undefined);
  const makers = [...byMaker.values()].flatMap((ones) => ones.slice(0, 1));
  const [history] = makers;
  if (makers.length > 1) {
    const lines = makers.map((one) => candidate(scope, one, `--to-revision=${revision}`));
    throw ambiguous(`${makers.length} histories have a revision ${revision} of their own`, lines);
  }
  if (history !== undefined) {
    const isCurrent = scope.current.some(
      (one) => historyOfRevision(all, one, revision) !== undefined,
    );
    const only = `only history ${history.id} has revision ${revision}, and it was given up`;
    return { ...reach(scope, history, revision), warnings: isCurrent ? [] : [only] };
  }
  throw new Error(unreachableMessage(joined(allowed.flatMap(reachOf)), revision));
}

async function atTime(scope: Scope, atMs: number): Promise<Choice> {
  const { work, all, allowed } = scope;
  const time = new Date(atMs).toISOString();
  const found = new Map<string, { readonly history: History; readonly revision: number }>();
  for (const source of all) {
    const shares = allowed.map((one) => sharedWith(all, one, source.id));
    if (shares.every((shared) => shared === 0)) continue;
    for (const revision of await momentsAt(work, source, atMs, Math.max(...shares))) {
      // Prefer the history in which the time was found. Another history with the same revision may
      // have had different users at that revision.
      const own = allowed.find(({ id }) => id === source.id);
      const history = own ?? allowed[shares.findIndex((shared) => shared >= revision)] ?? source;
      found.set(`${historyOfRevision(all, source, revision)} ${revision}`, { history, revision });
    }
  }
  const [only, ...others] = found.values();
  if (only === undefined) throw new Error(unknownTimeMessage(allowed, atMs));
  if (others.length === 0) return reach(scope, only.history, only.revision);
  const isOneCluster = others.every(({ history }) => history.clusterId === only.history.clusterId);
  const why = isOneCluster
    ? 'the stream was interrupted then, or its clock was wrong'
    : 'the backups of several clusters cover it';
  throw ambiguous(
    `${time} fits several revisions: ${why}`,
    [only, ...others].map((one) => candidate(scope, one.history, `--to-revision=${one.revision}`)),
  );
}

/** Collects the ways to restore a revision, from every history that shares it. */
function reach({ all }: Scope, history: History, revision: number): Choice {
  const maker = historyOfRevision(all, history, revision);
  const others = all.filter((one) => {
    return (
      one.id !== history.id &&
      maker !== undefined &&
      historyOfRevision(all, one, revision) === maker
    );
  });
  const plans = [history, ...others].flatMap((one) => plansTo(one, revision));
  if (plans.length === 0) throw new Error(unreachableMessage(reachOf(history), revision));
  return { history, revision, plans, warnings: [] };
}

function ambiguous(
  why: string,
  candidates: readonly Candidate[],
  code?: RestoreRefusal['code'],
): Error {
  const message = `${why}; take one of these, with your other flags:`;
  return new Ambiguous(exitCodes.error, { message, why, code }, candidates);
}

function withOthers(scope: Scope, own: History, words: string, flag: string): string {
  const others = scope.allowed
    .filter((one) => one !== own && reachOf(one).length > 0)
    .slice(-shownMax);
  const lines = others.map((one) => candidate(scope, one, flag).lines);
  return [words, ...(lines.length > 0 ? ['there are other histories:'] : []), ...lines].join('\n');
}

function candidate(
  { work, all }: Pick<Scope, 'work' | 'all'>,
  history: History,
  flag: string,
): Candidate {
  const revision = flag.startsWith('--to-revision=') && { toRevision: Number(flag.split('=')[1]) };
  return {
    lines: `  ${historyText(all, history, work.site)}\n    ${command(work, history, flag)}`,
    choice: {
      history: summaryOf(all, history, { site: work.site, nowMs: work.clock.wallMs() }),
      ...revision,
    },
  };
}

function command({ store, choiceText }: Choosing, { id }: History, flag: string): string {
  const flags = `--history=${id} ${flag}`.trimEnd();
  return choiceText?.(flags) ?? `etcd-ts backup restore ${inShell(store.location)} ${flags}`;
}

function pointFlag(point: Point): string {
  if (point.kind === 'snapshot') return '';
  if (point.kind === 'latest') return '--latest';
  if (point.kind === 'revision') return `--to-revision=${point.revision}`;
  return `--to-time=${new Date(point.atMs).toISOString()}`;
}
