/** Compatibility with what users of other etcd images expect from a container. */
import { statSync } from 'node:fs';
import { dirname } from 'node:path';
import { environmentName } from '../config/flags.ts';
import type { RootPassword } from './root-password.ts';

type Environment = Readonly<Record<string, string | undefined>>;

type Container = {
  /** The content of /proc/self/mountinfo. */
  readonly mounts: string;
  /** Whether Bitnami's folder exists, as it does in our image. */
  readonly hasBitnamiFolder: boolean;
  readonly read: (path: string) => string;
};

export const bitnamiFolder = '/bitnami/etcd';
const bitnamiData = `${bitnamiFolder}/data`;

/** Returns the environment with Bitnami's defaults, and without its root password. */
export function adaptBitnamiEnvironment(
  argv: readonly string[],
  given: Environment,
  { mounts, hasBitnamiFolder, read }: Container,
): { readonly env: Environment; readonly rootPassword: RootPassword | undefined } {
  const { ETCD_ROOT_PASSWORD: text = '', ETCD_ROOT_PASSWORD_FILE: file = '', ...rest } = given;
  const env: Record<string, string | undefined> = rest;
  const isChosen = (flag: string): boolean =>
    (given[environmentName(flag)] ?? '') !== '' ||
    argv.some((argument) => new RegExp(`^--?${flag}(=|$)`).test(argument));
  const setDefault = (flag: string, value: string): void => {
    if (!isChosen(flag) && !isChosen('config-file')) env[environmentName(flag)] = value;
  };
  // A volume that is mounted at Bitnami's folder is meant to hold the data. Data anywhere else
  // would be lost with the container.
  if (mounts.split('\n').some((line) => isAbove(line.split(' ')[4], bitnamiData))) {
    setDefault('data-dir', bitnamiData);
  }
  if (file !== '') return { env, rootPassword: () => passwordIn(read(file), file) };
  if (text !== '') return { env, rootPassword: () => text };
  // A store without authentication is opened to other machines only if the user has set this.
  const isOpen = /^(yes|true|1)$/i.test(given['ALLOW_NONE_AUTHENTICATION'] ?? '');
  if (isOpen && hasBitnamiFolder && !isChosen('listen-client-urls')) {
    setDefault('listen-client-urls', 'http://0.0.0.0:2379');
    setDefault('advertise-client-urls', 'http://127.0.0.1:2379');
  }
  return { env, rootPassword: undefined };
}

function passwordIn(text: string, file: string): string {
  const password = text.replace(/[\r\n]+$/, '');
  if (password === '') throw new Error(`${file} is empty`);
  return password;
}

function isAbove(mountPoint: string | undefined, path: string): boolean {
  return mountPoint !== undefined && mountPoint !== '/' && `${path}/`.startsWith(`${mountPoint}/`);
}

/**
 * Adds advice to a startup error caused by another user's folder. Docker, for example, creates
 * volume folders as root, while the image runs as an ordinary user.
 */
export function withOwnerAdvice(error: unknown, user: number | undefined): unknown {
  const path = refusedPath(error);
  if (path === undefined || user === undefined || user === 0) return error;
  const folder = nearestFolder(path);
  if (folder === undefined || folder.owner === user) return error;
  const { owner } = folder;
  const advice =
    `${folder.path} belongs to user ${owner}, and this member runs as user ${user}: give it the ` +
    `folder ("chown -R ${user}" on the host's side of the volume), or run it as user ${owner} ` +
    `("docker run --user ${owner}", "user: '${owner}'" in a compose file)`;
  return new Error(advice, { cause: error });
}

/** The path in a permission error, if any. */
function refusedPath(error: unknown): string | undefined {
  for (let at = error; at instanceof Error; at = at.cause) {
    const { code, path } = at as NodeJS.ErrnoException;
    if ((code === 'EACCES' || code === 'EPERM') && path !== undefined) return path;
  }
  return undefined;
}

/** The path itself, or the folder in which it could not be made. */
function nearestFolder(
  path: string,
): { readonly path: string; readonly owner: number } | undefined {
  for (let at = path; ; at = dirname(at)) {
    try {
      return { path: at, owner: statSync(at).uid };
    } catch {
      if (at === dirname(at)) return undefined;
    }
  }
}
