import { existsSync, readFileSync } from 'node:fs';
import { maybeParseRefusal } from '../../base/reports/restore-refusal.ts';
import type { RestoreSource } from '../api/cluster/restore.ts';
import type { RestoredStatus } from '../api/etcd-cluster.ts';
import type { MemberPlan } from '../core/member-plan.ts';
import { readRestored } from '../core/observed/restore.ts';
import { destinationAccess } from '../resources/destination-access.ts';
import { restoreFlags, sourceArguments } from '../resources/founder-restore.ts';

/** The `etcd-ts` arguments that restore a founder's data; undefined if it starts empty. */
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
  return ['backup', 'restore', ...backupArguments(plan.restore), ...flags, ...password];
}

/** Credentials come from the environment. Manifest validation has already rejected `backupRef`. */
export function backupArguments(source: RestoreSource): readonly string[] {
  const { place } = source;
  if ('path' in place) return sourceArguments(place.path.replace(/\/*$/, '/'), source);
  if ('backupRef' in place) throw new Error(`there is no EtcdBackup ${place.backupRef} here`);
  const { location, flags } = destinationAccess(place);
  return [...sourceArguments(location, source), ...flags];
}

/** undefined until the restore has succeeded. */
export function restoredIn(file: string): RestoredStatus | undefined {
  const text = existsSync(file) ? readFileSync(file, 'utf8') : undefined;
  return text === undefined || maybeParseRefusal(text) ? undefined : readRestored(text);
}
