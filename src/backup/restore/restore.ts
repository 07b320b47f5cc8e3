/**
 * `etcd-ts backup restore` makes a member's data directory from backups.
 *
 * A history is one unbroken sequence of a cluster's revisions; a restore begins a new one. A
 * restore plan is a snapshot, and the change files that lead from it to the wanted revision. A
 * tenant is moved by restoring only its key prefix into a new cluster.
 */

import { maybeProtections } from '../../base/reports/protections.ts';
import { type DeclaredNames, declaredNamesVariable } from '../../base/reports/reserved-users.ts';
import { revisionBump, timedBumpVariable } from '../../base/revision-bump.ts';
import type { Flag } from '../../command-line/flag-values.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call, Command } from '../../command-support/session/command.ts';
import { formatResult, memberResult, type Result } from '../../etcd/db/output.ts';
import { accessInSnapshot } from '../../etcd/db/restore/access-state.ts';
import { HistoryMismatchError, type LaterHistory } from '../../etcd/db/restore/later-history.ts';
import { identityOf, type RestoreRequest, restoreSnapshot } from '../../etcd/db/restore/restore.ts';
import { restoreCommand, restoreRequestOf } from '../../etcd/db/restore/restore-command.ts';
import { isRootPasswordGiven } from '../../etcd/db/root-password.ts';
import { formatId } from '../../proto/ids.ts';
import { servedEtcdVersion } from '../../version.ts';
import { cloudFlags } from '../cloud/clouds.ts';
import { type Backup, DamagedBackup, damageIn, snapshotFile } from '../destination/backups.ts';
import { identityFlags } from '../destination/encryption.ts';
import { type Catalog, readCatalog } from '../history/catalog.ts';
import { familyOf, movedFromOf } from '../history/families.ts';
import { assertCanOpen, fetchHistory, fetchSnapshot } from '../history/fetch.ts';
import type { RestorePlan } from '../history/reach.ts';
import {
  type Choice,
  type Choosing,
  EmptyDestination,
  select,
  type Wanted,
} from '../history/select.ts';
import { locationOf } from '../work/location.ts';
import { neighboursFlag } from '../work/neighbours.ts';
import { warningLog } from '../work/warning-log.ts';
import { doWork, type Work } from '../work/work.ts';
import { bumpFor, termFor } from './bump.ts';
import { fetchAccess, type RestoredAccess } from './fetch-access.ts';
import { givenKeyPrefix, keyPrefixFlag, planMove } from './key-prefix.ts';
import {
  memberStartFlags,
  type RestoreResult,
  reasonToSkip,
  refusalFor,
  writeResult,
} from './member-start.ts';
import { explainNoSpace } from './no-space.ts';
import { pinnedCommand, settledCatalog, tokenFor, tokenWith } from './several-members.ts';
import { withoutUndeclared } from './undeclared-access.ts';
import { wantedFlags, wantedOf } from './wanted-flags.ts';

export const restore: Command = {
  name: 'restore',
  usage: '<destination or backup>',
  about: 'Makes a data directory from a backup, by default with all that was stored',
  details: `Makes a data directory for a member of a new cluster, from all that a destination has,
or from the one snapshot that is named:

  etcd-ts backup restore /backups/main/ --data-dir=/var/lib/etcd

With the changes that "etcd-ts backup stream" has kept it is the state of any revision or moment:

  etcd-ts backup restore /backups/main/ --to-time=2026-12-23T13:00:00Z --data-dir=/var/lib/etcd

It says what it has chosen before it writes. Where several histories fit, it refuses and lists them.
It raises the revision and compacts, so that clients resync; --bump-revision=0 keeps the revision.

--key-prefix=/tenant-a/ moves one tenant to a cluster of its own: the store gets only the live keys
with that prefix, and their leases. Its only user is root, if --root-password-file is given.

For several members do it once for each, with the same --initial-cluster. The first prints the
command for the others. Members that got different data refuse each other.`,
  flags: [
    ...wantedFlags,
    keyPrefixFlag,
    neighboursFlag,
    ...restoreCommand.flags.map(flagOf),
    ...memberStartFlags,
    ...identityFlags,
    ...cloudFlags,
  ],
  run: runRestore,
};

function flagOf(flag: Flag): Flag {
  if (flag.name === 'bump-revision')
    return { ...flag, type: 'integer', initial: `${revisionBump}` };
  if (flag.name === 'mark-compacted') return { ...flag, about: `${flag.about} (on with a bump)` };
  return flag.type === 'unsigned' ? { ...flag, type: 'integer' } : flag;
}

function assertFlags({ flags }: Call): void {
  const bump = flags.number('bump-revision');
  if (bump < 0) throw badArguments('--bump-revision is negative');
  if (flags.isGiven('bump-from') && bump === 0)
    throw badArguments('--bump-from needs a --bump-revision above 0');
  if (flags.isGiven('mark-compacted') && flags.isOn('mark-compacted') !== bump > 0)
    throw badArguments('a bump and --mark-compacted go together: for neither, --bump-revision=0');
  for (const path of ['data-dir', 'root-password-file']) {
    if (flags.isGiven(path) && flags.text(path) === '') throw badArguments(`--${path} is empty`);
  }
}

async function runRestore(call: Call): Promise<void> {
  const { flags, session } = call;
  const { store, name } = await locationOf(call);
  // With a result file, no person reads the warnings before the member starts.
  const isUnattended = flags.isGiven('result-file');
  const wanted = { ...wantedOf(flags, name), isUnattended, keyPrefix: givenKeyPrefix(flags) };
  const { form } = session;
  if (form === 'protobuf') throw new Failure(exitCodes.badFeature, `${form} is not supported`);
  assertFlags(call);
  const request = requestOf(call, wanted);
  const reason = reasonToSkip(call);
  await doWork(call, store, async (work) => {
    const identity = await identityOf(request.member);
    const isAlone = identity.members.length === 1;
    const clusterId = formatId(identity.clusterId);
    if (reason !== undefined) {
      writeResult(call, isAlone ? { clusterId } : {});
      return work.say(reason);
    }
    try {
      writeResult(call, await restoreMember(call, work, wanted, request, isAlone));
    } catch (error) {
      if (!(error instanceof EmptyDestination && flags.isOn('allow-empty')))
        throw refusalFor(call, error);
      writeResult(call, { clusterId, beganEmpty: true });
      work.say(`nothing is restored: ${store.location} is empty, and that is allowed`);
    }
  });
}

/**
 * A restore of one prefix adds the prefix to the initial cluster token. The new cluster then never
 * has the ID of its source or of another tenant, even at the same URLs.
 */
function requestOf({ flags }: Call, { keyPrefix }: Wanted): RestoreRequest {
  const request = restoreRequestOf(flags);
  if (keyPrefix === undefined) return request;
  const { member } = request;
  return { ...request, member: { ...member, token: tokenWith(member.token, [keyPrefix]) } };
}

async function restoreMember(
  call: Call,
  work: Work,
  wanted: Wanted,
  request: RestoreRequest,
  isAlone: boolean,
): Promise<RestoreResult> {
  const { flags, session } = call;
  const { store, clock, say } = work;
  const catalog = await (isAlone ? readCatalog(store) : settledCatalog(work, wanted));
  const isTimed = isAlone && Boolean(session.environment[timedBumpVariable]);
  const asked = { amount: request.bump ?? 0, from: flags.number('bump-from') };
  const { keyPrefix } = wanted;
  const withNeighbours = flags.isOn(neighboursFlag.name);
  const makeData = async (path: string, history: LaterHistory | undefined, chosen: Chosen) => {
    const { revision, history: source } = chosen.choice;
    const nowMs = isTimed ? clock.wallMs() : undefined;
    // The clients of a moved tenant may have seen the revisions of both clusters.
    const isMoved = (keyPrefix ?? movedFromOf(catalog.histories, source)) !== undefined;
    const seen = isMoved ? catalog.histories : familyOf(catalog.histories);
    const bump = bumpFor(seen, revision, { ...asked, nowMs });
    const setsRootPassword = isRootPasswordGiven(request.rootPasswordFile);
    const changes = { bump: bump.amount, setsRootPassword };
    const { token } = request.member;
    const member = { ...request.member, token: isAlone ? token : tokenFor(token, chosen, changes) };
    const access = await accessFor(call, work, path, chosen);
    const from = { historyId: source.id, revision, history, access };
    const move =
      keyPrefix === undefined
        ? undefined
        : await planMove(work, { keyPrefix, withNeighbours, path, history, ...chosen, ...changes });
    // Members that are restored one by one get a new cluster ID, so their term may start at 1.
    const term = isAlone ? termFor(seen, revision + bump.amount) : 1;
    const whole = { ...request, member, term, bump: bump.amount, from: { ...from, ...move } };
    const reporting = { log: warningLog(say), progress: work.progress };
    const restored = await restoreSnapshot(path, whole, reporting).catch((error: unknown) => {
      // `explainNoSpace` estimates the room for the whole backup, which would be wrong for a
      // restore of one prefix.
      throw move ? error : explainNoSpace(error, path, history);
    });
    printRestored(call, work, memberResult(request.dataDir, restored));
    return { bump, identity: restored, movedKeys: move?.moved.keys.count };
  };
  const { choice, plan, access, made } = await restoreWanted(work, catalog, wanted, makeData);
  const { bump, identity, movedKeys } = made;
  for (const warning of bump.warnings) say(`Warning: ${warning}`);
  const pinned = pinnedCommand(work, plan, { keyPrefix, usersFrom: access.from });
  if (!isAlone)
    say(`for the same data, restore the others with this and your other flags:\n  ${pinned}`);
  const { savedAt, keys, hasNoFigures } = plan.backup.metadata;
  const { later, revision } = choice;
  return {
    backup: store.location + snapshotFile(plan.backup),
    savedAt,
    clusterId: formatId(identity.clusterId),
    history: choice.history.id,
    revision,
    ...(bump.amount > 0 && { bumpedRevision: revision + bump.amount }),
    ...(plan.toRevision === undefined && !hasNoFigures && { keys }),
    ...(movedKeys !== undefined && { keys: movedKeys }),
    protections: protectionsOf(choice.history),
    warning: [...choice.warnings, ...access.warnings, ...bump.warnings].join('; ') || undefined,
    later: later && { history: later.id, clusterID: later.clusterId, revision: later.end },
  };
}

/** The users and roles of the restored member. Undefined if the snapshot's are kept. */
async function accessFor({ session }: Call, work: Work, path: string, { access }: Chosen) {
  const declared = session.environment[declaredNamesVariable];
  if (!declared) return access.state;
  const state = access.state ?? (await work.scratch.withSnapshot(path, accessInSnapshot));
  return withoutUndeclared(state, JSON.parse(declared) as DeclaredNames, work.say);
}

/**
 * The protective defaults that the cluster started with (base/reports/protections.ts), from the
 * last backup of the history that names them. A backup that was made by hand, or by an earlier
 * release, does not.
 */
function protectionsOf({ backups, series }: Choice['history']): string | undefined {
  const all = [...backups, ...series].map(({ metadata }) => maybeProtections(metadata.protections));
  return all.findLast((record) => record !== undefined);
}

export type Chosen = {
  readonly choice: Choice;
  readonly plan: RestorePlan;
  readonly access: RestoredAccess;
};

/**
 * Chooses the data, and tries each restore plan until one is undamaged. `makeData` makes a data
 * directory from a local snapshot file, and must leave nothing behind if it throws.
 */
export async function restoreWanted<Made>(
  work: Choosing,
  catalog: Catalog,
  wanted: Wanted,
  makeData: (path: string, history: LaterHistory | undefined, chosen: Chosen) => Promise<Made>,
): Promise<Chosen & { readonly made: Made }> {
  const { store, scratch, say } = work;
  const choice = await select(work, catalog, wanted);
  const { history, revision, warnings, plans } = choice;
  // If the given private keys open no plan, throw the error of the best plan, which names the key
  // that it needs.
  if (!plans.some((plan) => canOpen(work, plan)))
    for (const plan of plans) assertCanOpen(work, plan);
  say(`restoring revision ${revision} of history ${history.id}, cluster ${history.clusterId}`);
  for (const warning of warnings) say(`Warning: ${warning}`);
  let failure: Failure | undefined;
  for (const plan of plans) {
    if (!canOpen(work, plan)) continue;
    const named = store.location + snapshotFile(plan.backup);
    if (failure !== undefined) say(`${failure.message}; trying another way to that revision`);
    try {
      assertVersion(named, plan.backup);
      const path = await fetchSnapshot(work, plan.backup);
      const access = await fetchAccess(work, catalog, wanted, { ...plan, path, revision });
      const later = await fetchHistory(work, plan);
      const made = await makeData(path, later, { choice, plan, access });
      const changes =
        plan.toRevision === undefined ? '' : `, with the changes to revision ${revision}`;
      say(`restored ${named}, saved at ${plan.backup.metadata.savedAt}${changes}`);
      for (const warning of access.warnings) say(`Warning: ${warning}`);
      return { choice, plan, access, made };
    } catch (error) {
      const damage = error instanceof HistoryMismatchError ? error : damageIn(error);
      if (damage === undefined) throw error;
      const before = damage instanceof DamagedBackup ? damage.soundRevision : undefined;
      const advice = before === undefined ? '' : `; --to-revision=${before} ends before it`;
      failure = new Failure(
        exitCodes.error,
        `${named} is not restored: ${damage.message}${advice}`,
      );
    } finally {
      scratch.clear();
    }
  }
  throw failure ?? new Error('there is no intact backup');
}

function canOpen({ encryption }: Work, { backup, files }: RestorePlan): boolean {
  return [backup.metadata, ...files].every((one) => encryption.canOpen(one.recipients ?? []));
}

function assertVersion(named: string, { metadata }: Backup): void {
  const major = (version: string): string => version.split('.')[0] ?? '';
  if (major(metadata.version) === major(servedEtcdVersion)) return;
  const versions = `it is of etcd ${metadata.version}, and this is ${servedEtcdVersion}`;
  throw new Failure(exitCodes.error, `${named} is not restored: ${versions}`);
}

function printRestored({ session }: Call, { progress }: Work, result: Result): void {
  const { output, form } = session;
  progress.hide();
  const text = result.columns.map(([heading, value]) => `${heading} ${value}`).join(', ');
  output.lines([formatResult({ text, ...result }, form === 'protobuf' ? 'simple' : form)]);
}
