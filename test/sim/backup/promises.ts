/** What a place promises, held against the truth. No program writes to it while these run. */
import { type Backup, isIntact, snapshotFile } from '../../../src/backup/destination/backups.ts';
import { readCatalog } from '../../../src/backup/history/catalog.ts';
import { lossesOf, rangesOf } from '../../../src/backup/history/coverage.ts';
import type { History } from '../../../src/backup/history/histories.ts';
import { currentOf } from '../../../src/backup/history/lines.ts';
import { reachOf } from '../../../src/backup/history/reach.ts';
import type { Wanted } from '../../../src/backup/history/select.ts';
import { bumpFor } from '../../../src/backup/restore/bump.ts';
import { verifyDestination } from '../../../src/backup/verify/verify.ts';
import { revisionBump } from '../../../src/base/revision-bump.ts';
import { type Line, liveAt, stateText } from './line.ts';
import type { Restored, Site } from './site.ts';
import { checkUsers } from './user-promises.ts';

/** A stream's clock showed the simulation's time plus `skewMs` between these two moments. */
export type ClockSpan = { readonly fromMs: number; toMs: number; readonly skewMs: number };

/** A change may be received this long after it was made without being marked as late. */
const precisionMs = 11_000;

export async function historiesIn(site: Site): Promise<readonly History[]> {
  const { histories } = await readCatalog(site.start('list', true).work.store);
  return histories.filter(({ end }) => end > 0);
}

/** Restores, and checks the result against the line that its history was made from. */
export async function restore(site: Site, wanted: Wanted, bump = 0): Promise<Restored | Error> {
  const { world, place } = site;
  const result = await site.restore(wanted, bump);
  world.count(`${wanted.point.kind} ${result instanceof Error ? 'refused' : 'restored'}`);
  if (result instanceof Error) return result;
  const { choice, data } = result;
  const revision = data.revision - bump;
  const isWhole = wanted.point.kind === 'snapshot' || wanted.point.kind === 'latest';
  if (revision < choice.revision || (revision > choice.revision && !isWhole)) {
    world.violate(`a restore said revision ${choice.revision} and gave ${revision}`);
  }
  const [found, truth] = [
    stateText(data.entries),
    place.lines.get(choice.history.id)?.states.get(revision),
  ];
  if (found !== truth) world.violate(`revision ${revision} was "${truth}" and is "${found}"`);
  for (const [key, { lease }] of liveAt(data.entries)) {
    if (lease !== 0n && !data.leases.has(lease)) world.violate(`${key} has lost its lease`);
  }
  checkUsers(site, result, bump);
  if (wanted.history !== undefined && wanted.history !== choice.history.id) {
    world.violate(`history ${wanted.history} was asked for, and ${choice.history.id} restored`);
  }
  return result;
}

/** The bump of the operator's restores passes every revision that a cluster has ever served. */
export async function timedBump(site: Site, revision: number): Promise<number> {
  const { world, plan, lines } = site;
  const { store, clock } = site.start('bump', true).work;
  const { histories } = await readCatalog(store);
  const request = { amount: revisionBump, from: 0, nowMs: clock.wallMs() };
  const { amount } = bumpFor(histories, revision, request);
  const served = Math.max(...lines.map(({ data }) => data.revision));
  // From the second restore on, the bump relies on the backups' times and on their presence.
  const isExcused = served > revisionBump && (plan.hasWrongClocks || plan.losesFiles);
  if (revision + amount <= served && !isExcused)
    world.violate(`a restore begins at ${revision + amount}, and ${served} was served`);
  world.count(served > revisionBump ? 'a timed bump after another' : 'a timed bump');
  return amount;
}

/** Without a history named, a restore refuses wherever a person could have meant other data. */
export async function checkSelections(site: Site, clocks: readonly ClockSpan[]): Promise<void> {
  const { world, place } = site;
  const histories = await historiesIn(site);
  const lineOf = ({ id }: History): Line => place.lines.get(id) as Line;
  for (const kind of ['latest', 'snapshot'] as const) {
    const result = await restore(site, { point: { kind } });
    if (!(result instanceof Error)) checkNewest(site, histories, result, kind === 'latest');
  }
  const ends = histories.map(({ end }) => end);
  for (let round = 0; round < 4 && ends.length > 0; round += 1) {
    const revision = Math.max(1, world.pick(ends) + 1 - world.below(25));
    const result = await restore(site, { point: { kind: 'revision', revision } });
    if (result instanceof Error) continue;
    if (result.choice.revision !== revision) world.violate(`revision ${revision} was passed over`);
    const had = histories.filter(({ end }) => end >= revision).map(lineOf);
    const states = new Set(had.flatMap(({ states: all }) => all.get(revision) ?? []));
    if (states.size > 1) world.violate(`revision ${revision} was chosen among ${states.size}`);
  }
  for (let round = 0; round < 8 && clocks.length > 0; round += 1) {
    const { fromMs, toMs, skewMs } = world.pick(clocks);
    const atMs =
      Math.round(world.between(fromMs - 20_000, Math.min(toMs, world.nowMs) + 20_000)) + skewMs;
    const history = world.chance(0.3) ? world.pick(histories)?.id : undefined;
    const result = await restore(site, { point: { kind: 'time', atMs }, history });
    if (result instanceof Error) continue;
    const states = momentsOf(clocks, atMs).flatMap(([from, to]) =>
      site.lines.flatMap((one) => one.statesDuring(from - precisionMs, to + 1_000)),
    );
    if (!states.includes(stateText(result.data.entries))) {
      world.violate(
        `revision ${result.choice.revision} was not the state at ${new Date(atMs).toISOString()}`,
      );
    }
  }
}

/** When a stream's clock showed this time, or jumped over it. */
function momentsOf(clocks: readonly ClockSpan[], atMs: number): readonly [number, number][] {
  return clocks.flatMap((clock, at) => {
    const ms = atMs - clock.skewMs;
    const over = clocks
      .slice(at + 1)
      .filter((next) => ms > clock.toMs && atMs < next.fromMs + next.skewMs);
    return [[ms, ms], ...over.map((next): [number, number] => [clock.toMs, next.fromMs])];
  });
}

function checkNewest(
  site: Site,
  all: readonly History[],
  result: Restored,
  isLatest: boolean,
): void {
  const { world, place } = site;
  const { history, revision, warnings } = result.choice;
  const line = place.lines.get(history.id) as Line;
  for (const other of all) {
    const theirs = place.lines.get(other.id) as Line;
    const sound = other.backups.filter(isIntact).map(({ metadata }) => metadata.revision);
    const reached = isLatest ? other.end : Math.max(0, ...sound);
    const what = `history ${history.id} at ${revision} was taken before ${other.id} at ${reached}`;
    if (theirs.number > line.number || (theirs === line && reached > revision)) world.violate(what);
    const isLost = other.end > 1 && line.states.get(other.end) !== theirs.states.get(other.end);
    if (isLost && (line.began === 'founded' || warnings.length === 0))
      world.violate(`${what}, silently`);
  }
}

/** `verify` passes exactly when all that `list` shows can be restored. */
export async function checkVerify(site: Site): Promise<boolean> {
  const { world, plan } = site;
  const { work } = site.start('verify', true);
  const { histories: all, orphans } = await readCatalog(work.store);
  const histories = all.filter(({ end }) => end > 0);
  if (histories.length === 0) return false;
  const listed = histories.flatMap((one) => {
    const history = one.id;
    const revisions = reachOf(one).flatMap(({ first, last }) => [
      first,
      last,
      first + world.below(last + 1 - first),
    ]);
    return [
      ...one.backups.map(({ name }): Wanted => ({ point: { kind: 'snapshot' }, name })),
      ...revisions.map((revision): Wanted => ({ point: { kind: 'revision', revision }, history })),
      ...(currentOf(all).includes(one) ? [{ point: { kind: 'latest' }, history } as const] : []),
      ...(plan.hasWrongClocks ? [] : rangesOf(one)).map(({ range }): Wanted => {
        const atMs = Math.round(
          world.between(Date.parse(range.fromTime), Date.parse(range.toTime)),
        );
        return { point: { kind: 'time', atMs }, history };
      }),
    ];
  });
  const failures = [...orphans, ...histories.flatMap((one) => lossesOf(all, one))];
  for (const wanted of listed) {
    const result = await restore(site, wanted);
    // A time during an interruption is refused with the revisions on both sides of it.
    const isFailure = result instanceof Error && !result.message.includes('fits several revisions');
    if (isFailure) failures.push(`${JSON.stringify(wanted)}: ${result.message}`);
  }
  const damage = await verifyDestination(work, undefined).then(
    () => undefined,
    (error: Error) => error,
  );
  if (damage !== undefined) site.expected('verify', damage);
  world.count(damage ? 'verify fails' : 'verify passes');
  if (damage === undefined && failures.length > 0)
    world.violate(`verify passes, but ${failures[0]}`);
  // An altered file may be one of two ways to its revisions.
  const isAltered = [...site.place.altered].some((name) => site.place.files.has(name));
  if (damage !== undefined && failures.length === 0 && !isAltered) {
    world.violate(`all that is listed restores, but verify says: ${damage.message}`);
  }
  return damage === undefined;
}

/** Retention has left each history its last good backup, or a newer one that went on from there. */
export async function checkRetention(site: Site, before: readonly History[]): Promise<void> {
  const { world, place } = site;
  const after = await historiesIn(site);
  const isGood = (one: Backup): boolean => isIntact(one) && !place.altered.has(snapshotFile(one));
  for (const { id, backups } of before) {
    const last = backups.findLast(isGood)?.metadata.revision ?? 0;
    const state = place.lines.get(id)?.states.get(last);
    const hasIt = (one: History): boolean =>
      one.id >= id &&
      place.lines.get(one.id)?.states.get(last) === state &&
      one.backups.some(
        (backup) => isGood(backup) && (one.id > id || backup.metadata.revision >= last),
      );
    if (last > 1 && !after.some(hasIt)) world.violate(`history ${id} has lost its last backup`);
  }
}
