/** Helpers that run `etcd-ts backup` and inspect its results. */

import type { MemberProcess } from '../../support/processes/member-process.ts';
import type { DbWorld } from '../../support/storage/db-fixture.ts';

export const patience = ['--command-timeout=60s', '--dial-timeout=30s'];

export type ListedBackup = {
  readonly location: string;
  readonly isWhole: boolean;
  readonly clusterId: string;
  readonly history: string;
  readonly member: string;
  readonly revision: number;
  readonly hash: number;
  readonly compactRevision: number;
  readonly keys: number;
  readonly bytes: number;
};

export async function listed(world: DbWorld, place: string): Promise<readonly ListedBackup[]> {
  return (await world.json('etcd-ts', 'backup', 'list', place)) as readonly ListedBackup[];
}

/** Flags of `restore` for a member that is not started yet. */
export function restoreFlags(member: MemberProcess): readonly string[] {
  const { name, dataDir } = member.config;
  return [
    `--data-dir=${dataDir}`,
    `--name=${name}`,
    `--initial-cluster=${name}=${member.peerUrl}`,
    `--initial-advertise-peer-urls=${member.peerUrl}`,
  ];
}
