import { readFileSync, statSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { type ClientTls, grpcTlsContext } from '../../base/net/grpc-client.ts';
import type { FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../failure.ts';

/**
 * Returns the TLS settings, or undefined if no flag asks for TLS. `--cert`, `--key` and `--cacert`
 * each ask for it.
 */
export function readTls(flags: FlagValues): ClientTls | undefined {
  for (const name of ['cert', 'key', 'cacert']) {
    if (flags.isGiven(name) && flags.text(name) === '') {
      throw badArguments(`empty string is passed to --${name} option`);
    }
  }
  const isUnchecked = flags.isOn('insecure-skip-tls-verify');
  const serverName = flags.isOn('insecure-discovery') ? '' : flags.text('discovery-srv');
  return tlsOf(flags, '', { isUnchecked, serverName });
}

/** Reads another cluster's TLS settings from the flags that begin with `prefix`. */
export function readOtherTls(flags: FlagValues, prefix: string): ClientTls | undefined {
  return tlsOf(flags, prefix, { isUnchecked: false, serverName: '' });
}

function tlsOf(
  flags: FlagValues,
  prefix: string,
  { isUnchecked, serverName }: { readonly isUnchecked: boolean; readonly serverName: string },
): ClientTls | undefined {
  const [cert = '', key = '', authority = ''] = ['cert', 'key', 'cacert'].map((name) =>
    flags.text(prefix + name),
  );
  const isSecured = !flags.isOn(`${prefix}insecure-transport`);
  const isAsked = isSecured || isUnchecked || serverName !== '';
  if (!isAsked && cert === '' && key === '' && authority === '') return undefined;
  if ((cert === '') !== (key === '')) {
    const given = `[key: ${key}, cert: ${cert}]`;
    throw badArguments(`KeyFile and CertFile must both be present${given}`);
  }
  const paths = [cert, key, authority];
  const files = paths.map(readFile);
  try {
    return { ...reloading(paths, files), isUnchecked, serverName: serverName || undefined };
  } catch (error) {
    throw badArguments((error as Error).message);
  }
}

type Files = readonly (Buffer | undefined)[];

/**
 * Reloads the files for each connection, because a command may outlive its certificates and their
 * CA.
 */
function reloading(paths: readonly string[], first: Files): ClientTls {
  const load = (files: Files) => {
    const [certificate, key, authorities] = files;
    return { files, context: grpcTlsContext({ certificate, key, authorities }) };
  };
  let last = load(first);
  const reload = () => {
    try {
      // A path may be a pipe, which can be read only once, so only regular files are read again.
      const files = paths.map((path, at) =>
        path !== '' && statSync(path).isFile() ? readFileSync(path) : first[at],
      );
      const isWhole = files.every((file) => file?.length !== 0);
      if (isWhole && !isDeepStrictEqual(files, last.files)) last = load(files);
    } catch {
      // The last good files stay in use while a renewal is half written.
    }
    return last.context;
  };
  return { context: last.context, reload };
}

function readFile(path: string): Buffer | undefined {
  if (path === '') return undefined;
  try {
    return readFileSync(path);
  } catch (error) {
    throw badArguments(fileErrorText('open', path, error));
  }
}

const fileErrors: Readonly<Record<string, string>> = {
  ENOENT: 'no such file or directory',
  EACCES: 'permission denied',
  EISDIR: 'is a directory',
  ENOTDIR: 'not a directory',
  ENOSPC: 'no space left on device',
  EROFS: 'read-only file system',
};

/** Formats a file error as Go does. */
export function fileErrorText(what: string, path: string, error: unknown): string {
  const { code = '', message } = error as NodeJS.ErrnoException;
  return `${what} ${path}: ${fileErrors[code] ?? message}`;
}
