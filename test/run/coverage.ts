/**
 * `make coverage`: the lines and branches of each module that unit tests and simulations reach, by
 * Node's own coverage. ONLY names folders of `src`, which then get only their own tests. It judges
 * no figure.
 */
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { type EventData, run } from 'node:test';
import { repositoryRoot } from '../support/processes/peers.ts';
import { together } from './reporter.ts';
import { filesOf, moduleOf } from './suite.ts';
import { ciSuites, testSuites } from './tiers.ts';

type FileCoverage = EventData.TestCoverage['summary']['files'][number];

process.chdir(repositoryRoot);
const output = '.cache/coverage';
const folders = (process.env['ONLY'] || 'src').split(',').map((one) => `${relative('.', one)}/`);
const isChosen = (path: string): boolean => folders.some((folder) => path.startsWith(folder));
const simulations = folders.includes('src/') ? ['test/sim/'] : [];
const isRun = (path: string): boolean =>
  [...folders, ...simulations].some((folder) => path.startsWith(folder));
const notSources = ['**/*.{test,bench,d}.ts', '**/generated/**'];

rmSync(output, { recursive: true, force: true });
mkdirSync(output, { recursive: true });
const files = testProcesses();
if (files.length === 0) throw new Error(`no unit test is in ${folders.join(' or ')}`);
const events = run({
  files,
  concurrency: true,
  coverage: true,
  coverageIncludeGlobs: folders.map((folder) => `${folder}**`),
  coverageExcludeGlobs: notSources,
});
for await (const { type, data } of events) {
  if (type === 'test:coverage') report(data.summary.files);
  if (type === 'test:pass' && data.nesting === 0) console.error(`✔ ${data.name}`);
  if (type !== 'test:fail') continue;
  console.error(`✖ ${data.name}: ${data.details.error.message}`);
  process.exitCode = 1;
}

/** Node's runner takes one file for each process, so each group of tests gets a file that runs it. */
function testProcesses(): readonly string[] {
  const groups = [...testSuites, ...ciSuites]
    .filter(({ name }) => name === 'unit' || name === 'seeds')
    .flatMap((suite) => {
      const chosen = filesOf(suite, repositoryRoot).filter(isRun);
      return [...Map.groupBy(chosen, suite.processOf ?? String).values()];
    });
  return groups.map((group, index) => {
    const path = join(output, `${index}.mjs`);
    const [args, runner] = [JSON.stringify(group), JSON.stringify(together)];
    writeFileSync(path, `process.argv.push(...${args});\nawait import(${runner});\n`);
    return path;
  });
}

/** Node leaves out the files that no test loads. Their lines count as missed, unless they are types. */
function report(measured: readonly FileCoverage[]): void {
  const byPath = new Map(measured.map((file) => [relative('.', file.path), file]));
  const sources = globSync('src/**/*.ts', { exclude: notSources })
    .filter((path) => isChosen(path) && (byPath.has(path) || hasCode(path)))
    .sort();
  const modules = Map.groupBy(sources, moduleOf);
  console.log(`${'module'.padEnd(32)}   lines branches`);
  for (const [name, paths] of [...modules, ['all', sources] as const]) {
    const loaded = paths.flatMap((path) => byPath.get(path) ?? []);
    const lines = percent(
      loaded.map((file) => file.coveredLineCount),
      paths.map((path) => byPath.get(path)?.totalLineCount ?? textOf(path).split('\n').length),
    );
    const branches = percent(
      loaded.map((file) => file.coveredBranchCount),
      loaded.map((file) => file.totalBranchCount),
    );
    console.log(`${name.padEnd(32)}${lines} ${branches}`);
  }
  const missed = sources.flatMap((path) => missedLines(path, byPath.get(path)));
  writeFileSync(join(output, 'missed.txt'), missed.join(''));
  console.log(`${output}/missed.txt has the lines that no test reaches`);
}

function missedLines(path: string, file: FileCoverage | undefined): readonly string[] {
  if (file === undefined) return [`${path}: not loaded\n`];
  const text = textOf(path).split('\n');
  const missed = file.lines.filter(({ count }) => count === 0);
  return missed.map(({ line }) => `${path}:${line}: ${text[line - 1]}\n`);
}

function hasCode(path: string): boolean {
  return /^(export )?(const|class|function|async|await)\b/m.test(textOf(path));
}

function textOf(path: string): string {
  return readFileSync(path, 'utf8').trimEnd();
}

function percent(parts: readonly number[], wholes: readonly number[]): string {
  const sum = (counts: readonly number[]): number => counts.reduce((all, one) => all + one, 0);
  const share = sum(parts) / sum(wholes);
  return (Number.isNaN(share) ? '-' : `${(100 * share).toFixed(1)} %`).padStart(8);
}
