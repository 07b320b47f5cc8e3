import { plural } from '../base/text/plural.ts';
import { badArguments, Failure } from '../command-support/failure.ts';
import type { Call, Command } from '../command-support/session/command.ts';
import { formatId } from '../proto/ids.ts';
import { cloudFlags } from './cloud/clouds.ts';
import { snapshotFile } from './destination/backups.ts';
import { seriesSuffix } from './destination/series.ts';
import { readCatalog } from './history/catalog.ts';
import type { History } from './history/histories.ts';
import {
  keepFlags,
  maybeKeep,
  planRemoval,
  removalOfHistory,
  remove,
} from './history/retention.ts';
import { givenClusterId, givenHistory } from './restore/wanted-flags.ts';
import { findMembers, sourceOf } from './source/source.ts';
import { destinationOf } from './work/location.ts';
import { doWork } from './work/work.ts';

export const prune: Command = {
  name: 'prune',
  usage: '<destination>',
  about: 'Removes old backups of a cluster',
  details: `Removes old backups of a cluster:

  etcd-ts backup prune /backups/main/ --keep=14 --keep-within=30d

A backup stays if either flag covers it. So do the last intact and the last verified backup of each
history that no newer one contains, those of other clusters, and unrelated files. Streamed changes
are removed when no remaining backup precedes them. --drop-history removes all of one history.`,
  flags: [
    ...keepFlags,
    {
      name: 'cluster-id',
      type: 'text',
      about: 'Cluster id in hexadecimal; defaults to that of --endpoints, or the only one',
    },
    { name: 'drop-history', type: 'text', about: 'Remove every backup and change of this history' },
    { name: 'dry-run', type: 'bool', about: 'Only say what would be removed' },
    ...cloudFlags,
  ],
  run: runPrune,
};

async function runPrune(call: Call): Promise<void> {
  const { flags } = call;
  const keep = maybeKeep(flags);
  const dropped = givenHistory(flags, 'drop-history');
  if (keep === undefined && dropped === undefined) {
    throw badArguments('say what stays: --keep=14, --keep-within=30d, or both');
  }
  if (keep !== undefined && dropped !== undefined) {
    throw badArguments(
      '--drop-history keeps nothing of that history: leave out --keep and --keep-within',
    );
  }
  const { store } = await destinationOf(call);
  await doWork(call, store, async (work) => {
    const catalog = await readCatalog(store);
    const { histories } = catalog;
    const named = histories.filter(({ id, end }) => end > 0 && id === (dropped ?? id));
    const clusterId = await clusterOf(call, named);
    const own = named.find((one) => one.clusterId === clusterId);
    if (own === undefined && dropped !== undefined) {
      throw badArguments(`cluster ${clusterId} has no history ${dropped}`);
    }
    const rules = keep && { ...keep, clusterId, nowMs: work.clock.wallMs() };
    const removal = rules
      ? await planRemoval(work, catalog, rules)
      : removalOfHistory(own as History);
    const isDry = flags.isOn('dry-run');
    const verb = isDry ? 'would remove' : 'removed';
    const paths = removal.backups.map((one) => store.location + snapshotFile(one));
    for await (const path of isDry ? paths : remove(work, catalog, removal)) {
      work.print(`${verb} ${path}`);
    }
    const changes = removal.changes.filter((name) => !name.endsWith(seriesSuffix)).length;
    const which = rules ? ' before the oldest backup that stays' : '';
    if (changes > 0) work.print(`${verb} ${plural(changes, 'file')} with changes${which}`);
    const all = histories
      .filter((one) => one.clusterId === clusterId)
      .flatMap((one) => one.backups);
    const kept = all.length - paths.length;
    work.print(`${plural(kept, 'backup')} of ${clusterId} ${kept === 1 ? 'stays' : 'stay'}`);
  });
}

async function clusterOf(call: Call, histories: readonly History[]): Promise<string> {
  const given = givenClusterId(call.flags);
  if (given !== undefined) return given;
  if (call.flags.isGiven('endpoints')) {
    const view = await findMembers(sourceOf(call)).catch(({ exitCode, message }: Failure) => {
      throw new Failure(
        exitCode,
        `${message}
with --cluster-id no member is asked`,
      );
    });
    return formatId(view.clusterId);
  }
  const [only, ...others] = new Set(histories.map(({ clusterId }) => clusterId));
  if (only === undefined) throw new Error('there is no such backup: "list" shows what there is');
  if (others.length === 0) return only;
  const ids = [only, ...others].join(', ');
  throw badArguments(`there are backups of several clusters: say --cluster-id, one of ${ids}`);
}
