/** Narrows a run to the test files in some folders, for `make test ONLY=PATH`. */
import { isAbsolute, join, relative } from 'node:path';
import { repositoryRoot } from '../support/processes/peers.ts';
import { filesOf, type Suite } from './suite.ts';
import { ciSuites, longSuites, testSuites } from './tiers.ts';

type Narrowed =
  | { readonly suites: readonly Suite[]; readonly notes: readonly string[] }
  | { readonly problem: string };

/** `list` names folders or files, separated by commas. Each must select a test, or nothing runs. */
export function narrowTo(list: string, suites: readonly Suite[]): Narrowed {
  const paths = list.split(',').flatMap((text) => (text.trim() ? [fromRoot(text.trim())] : []));
  if (paths.length === 0) return { problem: 'name a folder or a test file, such as src/backup' };
  const files = new Map(suites.map((suite) => [suite, filesOf(suite, repositoryRoot)]));
  // A file that is named runs in any case, with the settings and tools of its own suite.
  for (const path of paths.filter((one) => one.endsWith('.test.ts'))) {
    const hasIt = (suite: Suite) => filesOf(suite, repositoryRoot).includes(path);
    const own = [...suites, ...testSuites, ...ciSuites, ...longSuites].find(hasIt);
    if (own !== undefined && !suites.includes(own))
      files.set(own, [...(files.get(own) ?? []), path]);
  }
  const taken = [...files.values()].flat();
  const notes: string[] = [];
  for (const path of paths) {
    const count = taken.filter((file) => isIn(path, file)).length;
    const others = commandsFor((file) => isIn(path, file) && !taken.includes(file));
    if (count === 0 && others === '') return { problem: unknownPath(path) };
    if (count === 0) return { problem: `the tests in ${path} belong to other suites: ${others}` };
    const more = others && `; more are in other suites: ${others}`;
    notes.push(`only ${path || '.'}: ${count} test ${count === 1 ? 'file' : 'files'}${more}`);
  }
  const narrowed = Array.from(files, ([suite, own]) => ({
    ...suite,
    commands: [],
    files: own.filter((file) => paths.some((path) => isIn(path, file))),
  }));
  return { suites: narrowed.filter((suite) => suite.files.length > 0), notes };
}

function fromRoot(path: string): string {
  return relative(repositoryRoot, isAbsolute(path) ? path : join(repositoryRoot, path));
}

function isIn(path: string, file: string): boolean {
  return path === '' || file === path || file.startsWith(`${path}/`);
}

/** The commands that run the suites with such a file; empty if there is none. */
function commandsFor(isWanted: (file: string) => boolean): string {
  const command = (start: string, suites: readonly Suite[]): string[] => {
    const having = suites.filter((suite) => filesOf(suite, repositoryRoot).some(isWanted));
    return having.length === 0 ? [] : [`"${start} ${having.map(({ name }) => name).join(' ')}"`];
  };
  return [
    ...command('.ci/run', [...testSuites, ...ciSuites]),
    ...command('.ci/run --long', longSuites),
  ].join(', ');
}

function unknownPath(path: string): string {
  const advice = "give a folder or a test file from the repository's root, such as src/backup";
  return `there is no test in ${path}: ${advice}`;
}
