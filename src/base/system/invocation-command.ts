import { existsSync, realpathSync } from 'node:fs';
import { delimiter, dirname, join, relative } from 'node:path';

const name = 'etcd-ts';
const packagePrograms = 'node_modules/.bin';

/** How the program was started; `process` satisfies this type. */
type Started = {
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
};

/**
 * The command that runs this program from `folder`, for hints that users copy. It is `etcd-ts` if
 * that is on the PATH, `npx etcd-ts` if the package is installed in or above the folder, and
 * otherwise the path of bin/etcd-ts.
 */
export function invocationCommand({ argv, env }: Started, folder: string): readonly string[] {
  const [, script = ''] = argv;
  // The running script is in a folder beside bin/, whether it is a source file or the bundle.
  const own = join(dirname(realPath(script)), '..', 'bin', name);
  if (!existsSync(own)) return [name]; // The layout is unknown.
  const isOwn = (path: string): boolean => realPath(path) === realPath(own);
  // npx and npm add the package's programs to the PATH only while they run.
  const folders = (env['PATH'] ?? '').split(delimiter).filter((one) => !isOfPackages(one));
  const found = folders.map((one) => join(one, name)).find((path) => existsSync(path));
  if (found !== undefined && isOwn(found)) return [name];
  const installed = nearestPackages(folder);
  if (installed !== undefined && isOwn(join(installed, name))) return ['npx', name];
  const near = relative(folder, own);
  return [near.startsWith('..') ? own : near];
}

function isOfPackages(path: string): boolean {
  return `${path}/`.endsWith(`/${packagePrograms}/`);
}

/** The nearest folder with installed packages, which is where npx looks. */
function nearestPackages(folder: string): string | undefined {
  for (let at = folder; ; at = dirname(at)) {
    const programs = join(at, packagePrograms);
    if (existsSync(programs)) return programs;
    if (at === dirname(at)) return undefined;
  }
}

function realPath(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path;
  }
}
