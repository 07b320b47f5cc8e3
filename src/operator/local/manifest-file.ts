import { closeSync, openSync, readSync } from 'node:fs';
import { type Document, isScalar, LineCounter, parseAllDocuments, visit } from 'yaml';
import { decodeText } from '../../base/decode-text.ts';
import { clusterKind } from '../api/etcd-cluster.ts';

/** Matches Kubernetes' object size limit, and bounds the read of an endless file. */
const MANIFEST_BYTES_MAX = 1 << 20;

/** Reads a file, or standard input for `-`. Errors are clauses that follow the file's name. */
export function readManifestText(file: string): string {
  return decodeText(beginningOf(file));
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
  if (first === undefined) throw new Error('there is nothing in it');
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
    const isTold = new Set(names).size === names.length;
    const choice = isTold ? `choose one, as with --name ${names[0]}` : 'give each its own file';
    const found = `there are ${wanted.length} ${clusterKind}s in it (${names.join(', ')})`;
    throw new Error(`${found}: ${choice}`);
  }
  return { cluster, others: objects.filter((object) => object !== cluster) };
}

/** Formats an object's kind and name for messages. */
export function titleOf(object: unknown): string {
  return `${textOf(fieldOf(object, 'kind'))} ${nameOf(object)}`;
}

function nameOf(object: unknown): string {
  return textOf(fieldOf(fieldOf(object, 'metadata'), 'name'));
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : 'without a name';
}

function documentsOf(text: string): readonly unknown[] {
  const lineCounter = new LineCounter();
  // The parser's own duplicate key check is quadratic.
  const options = { lineCounter, uniqueKeys: false, merge: true, logLevel: 'error' } as const;
  try {
    return [...parseAllDocuments(text, options)].map((document) => {
      const [error] = document.errors;
      if (error !== undefined) throw error;
      refuseRepeatedKeys(document, lineCounter);
      return document.toJS() as unknown;
    });
  } catch (error) {
    // The parser is recursive, and may wrap a stack overflow in its own error.
    const isTooDeep = error instanceof Error && error.message.includes('call stack');
    throw isTooDeep ? new Error('it is nested too deeply', { cause: error }) : error;
  }
}

/** A duplicate key would silently lose one of its values. */
function refuseRepeatedKeys(document: Document, lines: LineCounter): void {
  visit(document, {
    Map: (_, { items }) => {
      const seen = new Set<unknown>();
      for (const { key } of items) {
        if (!isScalar(key) || key.value === '<<') continue;
        if (seen.has(key.value)) {
          const { line } = lines.linePos(key.range?.[0] ?? 0);
          throw new Error(`line ${line}: ${JSON.stringify(key.value)} is there twice`);
        }
        seen.add(key.value);
      }
    },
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

export function fieldOf(object: unknown, field: string): unknown {
  if (typeof object !== 'object' || object === null) return undefined;
  return (object as Readonly<Record<string, unknown>>)[field];
}

/** Reads the file up to the manifest size limit. */
function beginningOf(file: string): Uint8Array {
  const bytes = Buffer.alloc(MANIFEST_BYTES_MAX + 1);
  const descriptor = file === '-' ? 0 : openSync(file, 'r');
  try {
    let length = 0;
    while (length < bytes.length) {
      const read = readSome(descriptor, bytes, length);
      if (read === 0) return bytes.subarray(0, length);
      length += read;
    }
  } finally {
    if (descriptor !== 0) closeSync(descriptor);
  }
  throw new Error(`it is larger than the ${MANIFEST_BYTES_MAX >> 20} MiB that a manifest can have`);
}

/** Standard input may be inherited in non-blocking mode, so a read can fail with EAGAIN. */
function readSome(descriptor: number, bytes: Buffer, at: number): number {
  for (;;) {
    try {
      return readSync(descriptor, bytes, at, bytes.length - at, null);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
    }
  }
}
