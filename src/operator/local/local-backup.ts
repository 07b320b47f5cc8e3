import { existsSync, readFileSync } from 'node:fs';
import { maybeParseRefusal } from '../../base/reports/restore-refusal.ts';
import type { RestoreSource } from '../api/cluster/restore.ts';
import type { RestoredStatus } from '../api/etcd-cluster.ts';
import type { MemberPlan } from '../core/member-plan.ts';
import { readRestored } from '../core/observed/restore.ts';
import { fetchOf, restoreFlags, sourceArguments } from '../resources/founder-restore.ts';

/**
 * The `etcd-ts` arguments that restore the data of a new cluster's first member; undefined if that
 * member starts empty.
 */
export function restoreArguments(
  plan: MemberPlan,
  dataDir: string,
  resultFile: string,
  rootPasswordFile: string | undefined,
): readonly string[] | undefined {
  if (plan.restore === undefined) return undefined;
  const state = plan.bootstrap.initialClusterState;
  const flags = restoreFlags(plan, { dataDir, state, resultFile });
  const password =
    rootPasswordFile === undefined ? [] : [`--root-password-file=${rootPasswordFile}`];
  return [...fetchArguments(plan.restore), ...flags, ...password];
}

/** Credentials come from the environment. Manifest validation has already rejected `backupRef`. */
export function fetchArguments(source: RestoreSource): readonly string[] {
  const { place } = source;
  if ('path' in place)
    return ['backup', 'restore', ...sourceArguments(place.path.replace(/\/*$/, '/'), source)];
  const fetch = fetchOf(source);
  if (fetch === undefined) throw new Error('there are no EtcdBackups here');
  return [...fetch.command, ...fetch.args];
}

/** Reads the result of a restore; undefined until the restore has succeeded. */
export function restoredIn(file: string): RestoredStatus | undefined {
  const text = existsSync(file) ? readFileSync(file, 'utf8') : undefined;
  return text === undefined || maybeParseRefusal(text) ? undefined : readRestored(text);
}
