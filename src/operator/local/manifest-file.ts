import { createReadStream } from 'node:fs';
import { parseAllDocuments } from 'yaml';
import { decodeText } from '../../base/text/decode-text.ts';
import { messageOf } from '../../base/text/error-text.ts';
import { printable } from '../../base/text/printable.ts';
import { clusterKind, type EtcdCluster } from '../api/etcd-cluster.ts';
import { parseEtcdCluster } from '../api/parse.ts';
import { type Declared, parseDeclared } from '../features/users/parse-declared.ts';
import { fieldOf, unavailableFields } from './unavailable-fields.ts';
import type { UpOptions } from './up-arguments.ts';

/** Matches Kubernetes' object size limit, and bounds the read of an endless file. */
const MANIFEST_BYTES_MAX = 1 << 20;

/** Reads a file, or standard input for `-`. Errors are clauses that follow the file's name. */
export async function readManifestText(file: string): Promise<string> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of file === '-' ? process.stdin : createReadStream(file)) {
    chunks.push(chunk as Buffer);
    length += (chunk as Buffer).length;
    if (length <= MANIFEST_BYTES_MAX) continue;
    throw new Error(
      `it is larger than the ${MANIFEST_BYTES_MAX >> 20} MiB that a manifest can have`,
    );
  }
  return decodeText(Buffer.concat(chunks));
}

/** A kubectl-style manifest, split into the cluster to run and the other objects. */
export type ClusterManifest = {
  readonly cluster: unknown;
  readonly others: readonly unknown[];
};

/**
 * Finds the EtcdCluster among the documents and Lists of a manifest; `name` chooses one of several.
 * Throws a clause to put after the file's name.
 */
export function clusterManifest(text: string, name?: string): ClusterManifest {
  const objects = documentsOf(text).flatMap(itemsOf);
  const clusters = objects.filter((object) => fieldOf(object, 'kind') === clusterKind);
  const names = clusters.map(nameOf);
  const [first] = objects;
  if (first === undefined) throw new Error('it is empty');
  if (clusters.length === 0) {
    // A single object goes to the parser whatever its kind, since the kind may be misspelled.
    if (objects.length === 1) return { cluster: first, others: [] };
    throw new Error(`there is no ${clusterKind} among its ${objects.length} objects`);
  }
  const wanted = clusters.filter((object) => name === undefined || nameOf(object) === name);
  const [cluster] = wanted;
  if (cluster === undefined) {
    throw new Error(`there is no ${clusterKind} ${name ?? ''} in it, but ${names.join(', ')}`);
  }
  if (wanted.length > 1) {
    const hasUniqueNames = new Set(names).size === names.length;
    const choice = hasUniqueNames
      ? `choose one, as with --name ${names[0]}`
      : 'give each its own file';
    const found = `there are ${wanted.length} ${clusterKind}s in it (${names.join(', ')})`;
    throw new Error(`${found}: ${choice}`);
  }
  return { cluster, others: objects.filter((object) => object !== cluster) };
}

/** Formats an object's kind and name for messages. */
function titleOf(object: unknown): string {
  return `${textOf(fieldOf(object, 'kind'))} ${nameOf(object)}`;
}

function nameOf(object: unknown): string {
  return textOf(fieldOf(object, 'metadata', 'name'));
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : 'without a name';
}

function documentsOf(text: string): readonly unknown[] {
  return [...parseAllDocuments(text, { merge: true, logLevel: 'error' })].map((document) => {
    const [error] = document.errors;
    if (error !== undefined) throw error;
    return document.toJS() as unknown;
  });
}

/** Unwraps the List that `kubectl get -o yaml` prints for several objects. */
function itemsOf(object: unknown): readonly unknown[] {
  if (object === null || object === undefined) return [];
  const kind = fieldOf(object, 'kind');
  const items = fieldOf(object, 'items');
  const isList = kind === 'List' || kind === `${clusterKind}List`;
  return isList && Array.isArray(items) ? items.flatMap(itemsOf) : [object];
}

export type Manifest = {
  readonly text: string;
  /** The objects as the file has them, without defaults. */
  readonly written: ClusterManifest;
  readonly cluster: EtcdCluster;
  /** The EtcdUsers and EtcdRoles of this cluster. */
  readonly declared: readonly Declared[];
  /** Notes on parts of the file that have no effect locally. */
  readonly remarks: readonly string[];
};

/** The cluster, or what is wrong with the file. */
export async function readManifest({ file, name }: UpOptions): Promise<Manifest | string> {
  const shown = file === '-' ? 'standard input' : file;
  let text: string;
  let found: ClusterManifest;
  try {
    text = await readManifestText(file);
    found = clusterManifest(text, name);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    // System and parser errors have a code; the others concern the file's content.
    if (code === undefined) return `${shown}: ${messageOf(error)}`;
    return `cannot read ${shown}: ${fileProblems.get(code) ?? messageOf(error)}`;
  }
  const refusal = (problems: readonly string[]) =>
    [`${shown}:`, ...problems.map(printable)].join('\n  ');
  const parsed = parseEtcdCluster(found.cluster);
  if (parsed.kind === 'refused') {
    const [first = '', ...more] = parsed.problems;
    return more.length === 0 ? `${shown}: ${printable(first)}` : refusal(parsed.problems);
  }
  const { cluster } = parsed;
  const unavailable = unavailableFields(cluster, found.cluster);
  if (unavailable.length > 0) return refusal(unavailable);
  const [declared, others, problems]: [Declared[], string[], string[]] = [[], [], []];
  for (const object of found.others) {
    const one = parseDeclared(object);
    if (one?.kind === 'refused') problems.push(...one.problems);
    else if (one?.declared.clusterRef === cluster.metadata.name) declared.push(one.declared);
    else others.push(titleOf(object));
  }
  if (problems.length > 0) return refusal(problems);
  const ignored = others.length === 0 ? [] : [`left alone: ${others.join(', ')}`];
  const remarks = [...ignored, ...cluster.warnings].map((one) => `${shown}: ${printable(one)}`);
  return { text, written: found, remarks, cluster, declared };
}

const fileProblems: ReadonlyMap<string, string> = new Map([
  ['ENOENT', 'there is no such file'],
  ['EISDIR', 'it is a directory, not a file'],
  ['EACCES', 'this user may not read it'],
]);
