/** The npm package as people get it: packed from this tree, installed into an empty project. */
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { etcdTsVersion } from '../../../src/version.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';

const run = promisify(execFile);
/** Long enough for a slow registry. */
const COMMAND_MS_MAX = 600_000;

/** The folder of everything that these tests install; removed with the process. */
const world = mkdtempSync(join(tmpdir(), 'etcd-ts-package-'));
process.on('exit', () => rmSync(world, { recursive: true, force: true }));

/** Drops the variables set by `npm run`, which would affect a nested npm. */
const ownEnvironment = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^npm_/i.test(name)),
);

export async function command(
  cwd: string,
  program: string,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<{ readonly stdout: string; readonly stderr: string }> {
  const options = { cwd, env: { ...ownEnvironment, ...env }, timeout: COMMAND_MS_MAX };
  return await run(program, args, options);
}

/** Copies the files known to git, so that npm does not modify the working tree. */
export async function copyOfTree(name: string): Promise<string> {
  const copy = join(world, name);
  const options = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const { stdout } = await command(repositoryRoot, 'git', options);
  for (const path of stdout.split('\0').filter((text) => text !== '')) {
    mkdirSync(dirname(join(copy, path)), { recursive: true });
    cpSync(join(repositoryRoot, path), join(copy, path), { verbatimSymlinks: true });
  }
  return copy;
}

/** The file that `npm pack` makes of this tree. */
export async function pack(): Promise<string> {
  const copy = await copyOfTree('packed');
  symlinkSync(join(repositoryRoot, 'node_modules'), join(copy, 'node_modules'));
  await command(copy, 'npm', ['pack']);
  return join(copy, `etcd-ts-${etcdTsVersion}.tgz`);
}

/** An empty project with these packages installed. */
export async function projectWith(name: string, packages: readonly string[]): Promise<string> {
  const folder = join(world, name);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }');
  await command(folder, 'npm', ['install', '--no-audit', ...packages]);
  return folder;
}

const nodeProjects = new Map<number, string>();

/** The folder of a Node.js of that release line, from the registry's own package of its binary. */
export async function nodeFolder(line: number): Promise<string> {
  const name = `node-${process.platform}-${process.arch}`;
  const folder = nodeProjects.get(line) ?? (await projectWith(`node-${line}`, [`${name}@${line}`]));
  nodeProjects.set(line, folder);
  return join(folder, 'node_modules', name, 'bin');
}

/** PATH with that Node.js in front of this one. */
export function pathWith(folder: string): { readonly PATH: string } {
  return { PATH: `${folder}${delimiter}${process.env['PATH'] ?? ''}` };
}
