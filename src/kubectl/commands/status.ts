import { stringify } from 'yaml';
import { printable, printableJson } from '../../base/text/printable.ts';
import { isoSeconds } from '../../operator/api/conditions.ts';
import { resources } from '../../operator/kubernetes-client/resources.ts';
import { type Cluster, clusterOf, findCluster, type StoredObject } from '../cluster.ts';
import { type Command, type CommandContext, printLine } from '../command.ts';
import { type Overview, overviewOf } from '../overview.ts';
import { changedSections, renderOverview } from '../screen.ts';
import { POLL_MS, tolerateTransientError } from '../wait.ts';
import { allClusters, clusterLines } from './status-all.ts';

export const status: Command = {
  name: 'status',
  usage: '[CLUSTER]',
  about: 'Shows members, certificates, backups, work in progress and what to do',
  flags: [
    { name: 'output', short: 'o', type: 'text', about: 'json or yaml' },
    { name: 'watch', short: 'w', type: 'bool', about: 'Keep printing what changes' },
    { name: 'check', type: 'bool', about: 'Exit with 1 if something is missing for production' },
    { name: 'all-namespaces', short: 'A', type: 'bool', about: 'List all clusters, one line each' },
  ],
  async run(call) {
    const form = call.flags.text('output');
    if (!['', 'json', 'yaml'].includes(form)) throw new Error('--output must be json or yaml');
    const modes = ['watch', 'check', 'all-namespaces'].filter((name) => call.flags.isOn(name));
    if (modes.length > 1) throw new Error(`give only one of --${modes.join(' and --')}`);
    if (modes[0] === 'all-namespaces') return await listAll(call, form);
    const cluster = await findCluster(call);
    const overview = await overviewOf(call, cluster, modes[0] === 'watch');
    const screen = show(call, overview, form, []);
    if (modes[0] === 'watch') await watch(call, cluster, form, screen);
    return modes[0] === 'check' ? check(call, overview) : 0;
  },
};

async function listAll(call: CommandContext, form: string): Promise<number> {
  if (call.clusterName !== undefined) throw new Error('--all-namespaces takes no cluster name');
  const all = await allClusters(call);
  if (form === '') printLine(call, ...clusterLines(all, call.clock.wallMs()));
  else printData(call, all, form);
  return 0;
}

/** If the schedules cannot be read, backups count as missing. */
function check({ output }: CommandContext, { name, productionGaps, schedules }: Overview): number {
  const missing = productionGaps.map(({ what }) => what);
  if (schedules === undefined) missing.push('the permission to read its EtcdBackupSchedules');
  const verdict =
    missing.length === 0 ? 'has all that can be checked' : `lacks ${missing.join(', ')}`;
  output.complaint(printable(`For production, ${name} ${verdict}.`));
  return missing.length === 0 ? 0 : 1;
}

function printData(call: CommandContext, data: object, form: string): void {
  const text = form === 'json' ? JSON.stringify(data, null, 2) : stringify(data).trimEnd();
  call.output.lines([printableJson(text)]);
}

type Screen = readonly string[];

/** Returns the whole screen. As text, it prints only what differs from `before`. */
function show(call: CommandContext, overview: Overview, form: string, before: Screen): Screen {
  if (form === '') {
    const screen = renderOverview(overview, call.clock.wallMs());
    printLine(call, ...changedSections(before, screen));
    return screen;
  }
  printData(call, overview, form);
  return [];
}

/** Runs until the cluster is deleted. While nothing changes, it reads only the EtcdCluster. */
async function watch(
  call: CommandContext,
  first: Cluster,
  form: string,
  shown: Screen,
): Promise<void> {
  for (let last = newsOf(first), screen = shown; ; ) {
    await call.clock.after(POLL_MS);
    try {
      const stored = await call.api.get<StoredObject>(resources.etcdCluster, first.metadata);
      if (stored?.metadata?.uid !== first.metadata.uid)
        return call.output.complaint(`${first.name} was deleted`);
      const now = clusterOf(stored);
      if (newsOf(now) === last) continue;
      last = newsOf(now);
      if (form !== 'json') printLine(call, '', `--- # ${isoSeconds(call.clock.wallMs())}`);
      screen = show(call, await overviewOf(call, now, true), form, screen);
    } catch (error) {
      const { kind, text } = tolerateTransientError(error);
      if (kind === 'failed') throw error;
      if (text !== last) call.output.complaint(printable(text));
      last = text;
    }
  }
}

/**
 * The parts of the status whose change makes `--watch` print again. Revisions and sizes are left
 * out, because every write changes them.
 */
function newsOf({ status }: Cluster): string {
  const { phase, operation, queuedOperations, takeover, warnings, conditions, members } = status;
  return JSON.stringify([
    phase,
    operation,
    queuedOperations,
    takeover?.phase,
    status.replica?.role,
    warnings,
    status.remedies?.map(({ command }) => command),
    conditions.map((one) => [one.type, one.status, one.reason]),
    members.map((one) => [one.name, one.role, one.phase, one.state]),
  ]);
}
