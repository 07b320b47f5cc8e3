import { printableJson, printableLines } from '../../base/text/printable.ts';
import { clusterKind } from '../../operator/api/etcd-cluster.ts';
import type { StoredObject } from '../cluster.ts';
import { type Command, type CommandContext, printLine } from '../command.ts';
import { compare, type Difference } from '../diff/compare.ts';
import { renderDifference } from '../diff/text.ts';

/** The exit codes of `kubectl diff`. */
const exitCodes = { same: 0, different: 1, failed: 2 };

export const diff: Command = {
  name: 'diff',
  usage: '-f FILE',
  about: 'Says what applying a manifest would do to members, writes, data and clients',
  flags: [
    { name: 'filename', short: 'f', type: 'list', about: 'File or folder; - for standard input' },
    { name: 'output', short: 'o', type: 'text', about: 'json' },
    { name: 'server-side', type: 'bool', about: 'As for kubectl apply' },
    { name: 'force-conflicts', type: 'bool', about: 'As for kubectl apply' },
    { name: 'field-manager', type: 'text', about: 'As for kubectl apply' },
  ],
  errorCode: exitCodes.failed,
  async run(call) {
    const { flags, output } = call;
    if (flags.list('filename').length === 0 || call.clusterName !== undefined)
      throw new Error('usage: kubectl etcd diff -f FILE [flags]');
    if (!['', 'json'].includes(flags.text('output'))) throw new Error('--output must be json');
    const { applied, error } = await applyAsDryRun(call);
    const objects: Difference[] = [];
    for (const object of applied) objects.push(await compare(call, object, applied));
    if (flags.text('output') === 'json')
      output.lines([printableJson(JSON.stringify({ objects, error }, null, 2))]);
    else printLine(call, ...objects.flatMap(renderDifference));
    if (error !== undefined) throw new Error(`kubectl apply would fail: ${error}`);
    const changed = objects.filter(({ change }) => change === 'create' || change === 'update');
    if (changed.some(({ kind }) => kind !== clusterKind))
      output.complaint('Warning: only the changes of EtcdClusters have a forecast');
    return changed.length > 0 ? exitCodes.different : exitCodes.same;
  },
};

/** kubectl reads and merges the files itself, so the result is what its `apply` would store. */
async function applyAsDryRun({ dryRun, flags, input, output }: CommandContext) {
  if (dryRun === undefined) throw new Error('kubectl is needed: set PATH or KUBECTL_PATH');
  const files = flags.list('filename');
  const args = [
    '--show-managed-fields',
    ...files.map((file) => `--filename=${file}`),
    ...['server-side', 'force-conflicts'].flatMap((name) => (flags.isOn(name) ? `--${name}` : [])),
    ...['namespace', 'field-manager'].flatMap((name) =>
      flags.text(name) ? `--${name}=${flags.text(name)}` : [],
    ),
  ];
  const { json, warnings, error } = await dryRun(args, files.includes('-') ? input.all() : '');
  if (warnings) output.complaint(printableLines(warnings));
  const result = JSON.parse(json || '{"items":[]}') as StoredObject & { items?: StoredObject[] };
  return { applied: result.items ?? [result], error };
}
