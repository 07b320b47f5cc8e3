import type { Call, Command } from '../ctl/command.ts';
import { badArguments } from '../ctl/failure.ts';
import { lookAtCluster } from '../ctl/look-at-cluster.ts';
import { formatId, maybeParseId } from '../etcd/proto/ids.ts';
import { type Backup, backupsIn } from './backups.ts';
import { destinationOf } from './location.ts';
import { snapshotSuffix } from './note.ts';
import { keepFlags, maybeKeep, removeOld } from './retention.ts';
import { runUntilStopped } from './run-until-stopped.ts';
import { s3Flags } from './s3-settings.ts';
import { removeOldChanges } from './stream/old-changes.ts';

export const prune: Command = {
  name: 'prune',
  usage: '<destination>',
  about: 'Removes old backups of a cluster',
  details: `Removes old backups of a cluster:

  etcd-ts backup prune /backups/main/ --keep=14 --keep-within=30d

A backup stays if either flag covers it. So do the newest intact backup, the newest verified one,
those of other clusters, and unrelated files. Streamed changes are removed when no remaining backup
precedes them.`,
  flags: [
    ...keepFlags,
    {
      name: 'cluster-id',
      type: 'text',
      about: 'Cluster id in hexadecimal; defaults to that of --endpoints, or the only one',
    },
    { name: 'dry-run', type: 'bool', about: 'Only say what would be removed' },
    ...s3Flags,
  ],
  run: runPrune,
};

async function runPrune(call: Call): Promise<void> {
  const { flags, session } = call;
  const keep = maybeKeep(flags);
  if (keep === undefined) {
    throw badArguments('say what stays: --keep=14, --keep-within=30d, or both');
  }
  const { store } = await destinationOf(call);
  await runUntilStopped(async (stop) => {
    const all = await backupsIn(store);
    const clusterId = await clusterOf(call, all);
    const ofCluster = all.filter(({ note }) => note.clusterId === clusterId);
    const isDry = flags.isOn('dry-run');
    const gone = new Set<string>();
    for await (const path of removeOld(store, ofCluster, keep, { isDry, stop })) {
      session.output.lines([`${isDry ? 'would remove' : 'removed'} ${path}`]);
      gone.add(path);
    }
    const kept = ofCluster.filter(({ name }) => !gone.has(store.location + name + snapshotSuffix));
    const changes = await removeOldChanges(store, clusterId, kept, { isDry, stop });
    const files = `${changes} files with changes before the oldest backup that stays`;
    if (changes > 0) session.output.lines([`${isDry ? 'would remove' : 'removed'} ${files}`]);
    session.output.lines([`${kept.length} backups of ${clusterId} stay`]);
  });
}

async function clusterOf({ flags, session }: Call, all: readonly Backup[]): Promise<string> {
  const given = flags.text('cluster-id');
  if (given !== '') {
    const id = maybeParseId(given);
    if (id === undefined) throw badArguments(`--cluster-id ${given} is not a hexadecimal id`);
    return formatId(id);
  }
  if (flags.isGiven('endpoints')) {
    const { endpoints } = await session.settings();
    return formatId((await lookAtCluster(session, endpoints)).clusterId);
  }
  const [only, ...others] = new Set(all.map(({ note }) => note.clusterId));
  if (only === undefined) throw new Error('there is no backup');
  if (others.length === 0) return only;
  const ids = [only, ...others].join(', ');
  throw badArguments(`there are backups of several clusters: say --cluster-id, one of ${ids}`);
}
