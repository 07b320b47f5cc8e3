import { stringify } from 'yaml';
import { printable, printableJson } from '../../base/text/printable.ts';
import { isoSeconds } from '../../operator/api/conditions.ts';
import { resources } from '../../operator/kubernetes-client/resources.ts';
import { type Cluster, clusterOf, findCluster, type StoredObject } from '../cluster.ts';
import { type Command, type CommandContext, printLine } from '../command.ts';
import { overviewOf } from '../overview.ts';
import { changedSections, renderOverview } from '../screen.ts';
import { POLL_MS, tolerateTransientError } from '../wait.ts';

export const status: Command = {
  name: 'status',
  usage: '[CLUSTER]',
  about: 'Shows members, certificates, backups, work in progress and what to do',
  flags: [
    { name: 'output', short: 'o', type: 'text', about: 'json or yaml' },
    { name: 'watch', short: 'w', type: 'bool', about: 'Keep printing what changes' },
  ],
  async run(call) {
    const form = call.flags.text('output');
    if (!['', 'json', 'yaml'].includes(form)) throw new Error('--output must be json or yaml');
    const cluster = await findCluster(call);
    const screen = await show(call, cluster, form, []);
    if (call.flags.isOn('watch')) await watch(call, cluster, form, screen);
  },
};

type Screen = readonly string[];

/** Returns the whole screen. As text, it prints only what differs from `before`. */
async function show(
  call: CommandContext,
  cluster: Cluster,
  form: string,
  before: Screen,
): Promise<Screen> {
  const overview = await overviewOf(call, cluster, call.flags.isOn('watch'));
  if (form === '') {
    const screen = renderOverview(overview, call.clock.wallMs());
    printLine(call, ...changedSections(before, screen));
    return screen;
  }
  const text = form === 'json' ? JSON.stringify(overview, null, 2) : stringify(overview).trimEnd();
  call.output.lines([printableJson(text)]);
  return [];
}

/** Ends with the cluster. Between two changes it reads only the EtcdCluster. */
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
      screen = await show(call, now, form, screen);
    } catch (error) {
      const { kind, text } = tolerateTransientError(error);
      if (kind === 'failed') throw error;
      if (text !== last) call.output.complaint(printable(text));
      last = text;
    }
  }
}

/** Leaves out the figures that every write changes. */
function newsOf({ status }: Cluster): string {
  const { phase, operation, queuedOperations, takeover, warnings, conditions, members } = status;
  return JSON.stringify([
    ...[phase, operation, queuedOperations, takeover?.phase, status.replica?.role, warnings],
    status.remedies?.map(({ command }) => command),
    conditions.map((one) => [one.type, one.status, one.reason]),
    members.map((one) => [one.name, one.role, one.phase, one.state]),
  ]);
}
