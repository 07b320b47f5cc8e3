/**
 * The files that a job's result depends on. That is the whole checkout, less the documents and the
 * test files that the job's code does not name. No list is kept, so none can miss a new reader.
 */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { readFileSync, type Stats, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Job } from '../job.ts';

/** The digest of each file that git does not ignore, by its path. */
export type Tree = ReadonlyMap<string, string>;

const isDocument = (path: string): boolean => path.startsWith('docs/') || path.endsWith('.md');
const buildsTools = /^test\/(run\/|support\/processes\/(installed-bundle|peers)\.ts)/;
/** Simulations and helpers count too, unless the runner or a tool is made of them. */
const isTest = (path: string): boolean =>
  path.endsWith('.test.ts') || (/^test\/.+\.ts$/.test(path) && !buildsTools.test(path));
/** The list of jobs changes no result, because a record's key has its command and variables. */
const jobList = 'test/run/release/tier.ts';
export const isInputOfAll = (path: string): boolean =>
  !isDocument(path) && !isTest(path) && path !== jobList;

const namesDocuments = /\.md\b|\bdocs[/'"`]/;
const listsTheCheckout = /ls-files|\*\.(test\.)?ts\b/;
const commentLines = /^\s*(\/\/|\/\*|\* |# ).*$/gm;

const digests = new Map<string, { readonly ctimeMs: number; readonly digest: string }>();

export function git(root: string, ...args: readonly string[]): string {
  return execFileSync('git', args, { cwd: root, encoding: 'utf8' }).trimEnd();
}

export function readTree(root: string): Tree {
  const listed = git(root, 'ls-files', '-z', '--cached', '--others', '--exclude-standard');
  const tree = new Map<string, string>();
  for (const path of listed.split('\0').sort()) {
    const stats = statSync(join(root, path), { throwIfNoEntry: false });
    if (stats?.isFile()) tree.set(path, digestOf(join(root, path), stats));
  }
  return tree;
}

/** The tree is read before and after every job, so an untouched file is hashed only once. */
function digestOf(path: string, { mode, ctimeMs }: Stats): string {
  const known = digests.get(path);
  if (known?.ctimeMs === ctimeMs) return known.digest;
  const digest = `${mode & 0o100 ? 'program' : 'file'} ${hash('sha256', readFileSync(path))}`;
  // A file that was just written can change again within one tick of the file system's clock.
  if (Date.now() - ctimeMs > 5_000) digests.set(path, { ctimeMs, digest });
  return digest;
}

export function changedPaths(before: Tree, after: Tree): readonly string[] {
  const paths = new Set([...before.keys(), ...after.keys()]);
  return [...paths].filter((path) => before.get(path) !== after.get(path));
}

export class Inputs {
  readonly tree: Tree;
  readonly #root: string;
  readonly #scanned = new Map<string, { code: string; scripts: readonly string[] }>();

  constructor(root: string) {
    this.#root = root;
    this.tree = readTree(root);
  }

  /** Returns the test of whether a path, present or not, is an input of the job. */
  of(job: Job): (path: string) => boolean {
    const command = this.#expand([job.program, ...job.args].join(' '));
    const reached = new Set(this.#scriptsIn(command, '.'));
    // A program that is not ours, such as the linter, may read anything.
    if (reached.size === 0) return () => true;
    for (const path of reached) for (const next of this.#scan(path).scripts) reached.add(next);
    const code = [command, ...Array.from(reached, (path) => this.#scan(path).code)].join('\n');
    if (listsTheCheckout.test(code)) return () => true;
    const readsDocuments = namesDocuments.test(code);
    return (path) =>
      isInputOfAll(path) || reached.has(path) || (readsDocuments && isDocument(path));
  }

  #expand(command: string): string {
    return command.replaceAll(/npm run (?:--silent )?(\S+)/g, (whole, name: string) => {
      const { scripts } = JSON.parse(this.#read('package.json')) as {
        scripts: Record<string, string>;
      };
      return scripts[name] ?? whole;
    });
  }

  #scan(path: string): { code: string; scripts: readonly string[] } {
    let scanned = this.#scanned.get(path);
    if (scanned === undefined) {
      const code = this.#read(path).replaceAll(commentLines, '');
      scanned = { code, scripts: this.#scriptsIn(code, dirname(path)) };
      this.#scanned.set(path, scanned);
    }
    return scanned;
  }

  /** The tests, helpers and tools that this code imports or starts. */
  #scriptsIn(code: string, folder: string): readonly string[] {
    const named = code.match(/(?<![\w./-])[\w./-]+\.(ts|sh)\b/g) ?? [];
    return named
      .flatMap((name) => [join(folder, name), join('.', name)])
      .filter((path) => this.tree.has(path) && isFollowed(path));
  }

  #read(path: string): string {
    return readFileSync(join(this.#root, path), 'utf8');
  }
}

/**
 * The product names pages in its messages, but ships without them. The runner names every test, but
 * no job starts it: test/e2e/run.sh does so only when it is given no file.
 */
function isFollowed(path: string): boolean {
  return isTest(path) || !(path.startsWith('src/') || path === 'test/run/run.ts');
}
