import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { type ChannelCredentials, type ChannelOptions, credentials } from '@grpc/grpc-js';
import { identityProblem } from '../base/x509/server-identity.ts';
import type { Endpoint } from './endpoint.ts';
import { badArguments } from './failure.ts';
import type { FlagValues } from './flag-values.ts';

export type TlsSettings = {
  /** The trusted CAs; null means the system's. */
  readonly authorities: Buffer | null;
  readonly key: Buffer | null;
  readonly certificate: Buffer | null;
  readonly isUnchecked: boolean;
  /** The name expected in the server's certificate; empty means the endpoint's host. */
  readonly serverName: string;
};

const plainTls: TlsSettings = {
  authorities: null,
  key: null,
  certificate: null,
  isUnchecked: false,
  serverName: '',
};

/** Returns undefined if no flag asks for TLS. A certificate or CA flag does. */
export function readTls(flags: FlagValues): TlsSettings | undefined {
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
export function readOtherTls(flags: FlagValues, prefix: string): TlsSettings | undefined {
  return tlsOf(flags, prefix, { isUnchecked: false, serverName: '' });
}

function tlsOf(
  flags: FlagValues,
  prefix: string,
  { isUnchecked, serverName }: Pick<TlsSettings, 'isUnchecked' | 'serverName'>,
): TlsSettings | undefined {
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
  const settings = {
    certificate: readFile(cert),
    key: readFile(key),
    authorities: readFile(authority),
    isUnchecked,
    serverName,
  };
  secured('localhost', settings); // Reject invalid files now, not at the first call.
  return settings;
}

export type ChannelSecurity = {
  readonly credentials: ChannelCredentials;
  readonly options: ChannelOptions;
};

export function securityOf(
  { target, security }: Endpoint,
  tls: TlsSettings | undefined,
): ChannelSecurity {
  if (security === 'never' || (security === 'given' && tls === undefined)) {
    return { credentials: credentials.createInsecure(), options: {} };
  }
  const host = target.replace(/:\d*$/, '').replace(/^\[(.*)\]$/, '$1');
  return secured(host, tls ?? plainTls);
}

/** SNI does not allow IP addresses, so this name is sent instead. */
const nameForAddresses = 'localhost';

function secured(host: string, tls: TlsSettings): ChannelSecurity {
  const { authorities, key, certificate, isUnchecked, serverName } = tls;
  const expected = serverName === '' ? host : serverName;
  const name = isIP(expected) === 0 ? expected : nameForAddresses;
  try {
    return {
      credentials: credentials.createSsl(authorities, key, certificate, {
        rejectUnauthorized: !isUnchecked,
        checkServerIdentity: (_greeted, { raw }) => identityProblem(expected, raw),
      }),
      options: { 'grpc.ssl_target_name_override': name },
    };
  } catch (error) {
    throw badArguments(`tls: ${(error as Error).message}`);
  }
}

function readFile(path: string): Buffer | null {
  if (path === '') return null;
  try {
    return readFileSync(path);
  } catch (error) {
    throw badArguments(fileWords('open', path, error));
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
export function fileWords(what: string, path: string, error: unknown): string {
  const { code = '', message } = error as NodeJS.ErrnoException;
  return `${what} ${path}: ${fileErrors[code] ?? message}`;
}
