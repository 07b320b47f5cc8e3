/**
 * Connects to a replica, and to the cluster that it copies, its source. etcdctl's flags describe
 * the source. The flags that begin with `--replica-` describe the replica.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Source, sourceOf } from '../backup/source/source.ts';
import { ownUserAgent } from '../base/reports/client-summary.ts';
import { decodeText } from '../base/text/decode-text.ts';
import { messageOf } from '../base/text/error-text.ts';
import { CallError } from '../client/call-error.ts';
import type { ConnectionSettings } from '../client/connection.ts';
import type { Flag } from '../command-line/flag-values.ts';
import { badArguments, Failure } from '../command-support/failure.ts';
import type { Call } from '../command-support/session/command.ts';
import { globalFlags } from '../command-support/session/global-flags.ts';
import { fileErrorText, readOtherTls } from '../command-support/session/tls.ts';
import { limits } from '../etcd/config/limits.ts';
import { failureAt, Replica, type Sides } from './sides.ts';

const retryMs = 1_000;

export function textFlag(name: string, about: string, initial = ''): Flag {
  return { name, type: 'text', initial, about };
}

/** The flags that `etcd-ts replica` takes for the source, in addition to etcdctl's flags. */
export const sourceFlags: readonly Flag[] = [
  textFlag(
    'password-file',
    "File with the password of the source's --user; read again when it is refused",
  ),
  textFlag('tls-dir', "Folder with the source's ca.crt, or tls.crt and tls.key, or all three"),
];

const tlsFiles = { cacert: 'ca.crt', cert: 'tls.crt', key: 'tls.key' };

export const replicaFlags: readonly Flag[] = [
  {
    name: 'replica-endpoints',
    type: 'list',
    initial: 'http://127.0.0.1:12379',
    about: "The replica's endpoints",
  },
  textFlag('replica-cacert', "CA file for the replica (default: the source's TLS flags)"),
  textFlag('replica-cert', 'Client certificate file for the replica'),
  textFlag('replica-key', 'File with the private key of --replica-cert'),
  {
    name: 'replica-insecure-transport',
    type: 'bool',
    initial: 'true',
    about: 'As --insecure-transport',
  },
  textFlag('replica-user', "Name, or name:password, on the replica (default: the source's login)"),
  textFlag('replica-password-file', 'File with the password of --replica-user, or else of root'),
];

/** `endpoints` is used only if the command line has neither `--endpoints` nor `--discovery-srv`. */
export async function sourceFor(call: Call, endpoints?: readonly string[]): Promise<Source> {
  const { flags, session } = call;
  const isOwn = flags.isGiven('endpoints') || flags.isGiven('discovery-srv');
  const settings = { ...(await sourceSettings(call)), ...(!isOwn && endpoints && { endpoints }) };
  const connect = (
    some = settings.endpoints,
    dialTimeoutMs = settings.dialTimeoutMs,
    bytesMax?: number,
  ) => session.open({ ...settings, endpoints: some, dialTimeoutMs }, bytesMax);
  return { ...sourceOf(call), session: { settings: () => Promise.resolve(settings), connect } };
}

async function sourceSettings({ flags, session }: Call): Promise<ConnectionSettings> {
  assumeTlsFiles(flags);
  const path = flags.text('password-file');
  if (path === '') return await session.settings();
  if (flags.isGiven('password')) throw badArguments('give --password or --password-file, not both');
  const login = loginFrom(flags.text('user') || 'root', path);
  // Give the session the password as a flag too, or it would prompt for one.
  for (const flag of globalFlags) if (flag.name === 'password') flags.assume(flag, login.password);
  return { ...(await session.settings()), login };
}

/**
 * Sets the TLS flags from the files in `--tls-dir`. A mounted Secret may have any of these keys,
 * and the author of the pod's flags cannot know which.
 */
function assumeTlsFiles(flags: Call['flags']): void {
  const folder = flags.text('tls-dir');
  if (folder === '') return;
  const found = Object.entries(tlsFiles).filter(([, file]) => existsSync(join(folder, file)));
  if (found.length === 0) throw badArguments(`${folder} has neither ca.crt nor tls.crt`);
  for (const [name, file] of found)
    for (const flag of globalFlags)
      if (flag.name === name && !flags.isGiven(name)) flags.assume(flag, join(folder, file));
}

export async function openReplica(call: Call, { serializable = false } = {}): Promise<Replica> {
  const { flags, session } = call;
  const settings = await sourceSettings(call);
  const endpoints = flags.list('replica-endpoints').filter((one) => one.trim() !== '');
  if (endpoints.length === 0) throw badArguments('--replica-endpoints is empty');
  const login = replicaLogin(flags.text('replica-user'), flags.text('replica-password-file'));
  try {
    const connection = await session.open({
      ...settings,
      ...(login && { login, token: undefined }),
      endpoints: endpoints.map((one) => one.trim()),
      // Members report which of their clients a change of credentials would cut off, and leave out
      // clients with this user agent. The connection to the source does not use the agent, because
      // its credentials are copies that only a person renews, so it should be reported.
      userAgent: ownUserAgent,
      tls: readOtherTls(flags, 'replica-') ?? settings.tls,
      sendBytesMax: limits.replay.bytesMax + limits.requestOverheadBytes,
    });
    const replica = await Replica.open(connection, sourceOf(call), serializable).catch(
      (error: unknown) => {
        connection.close();
        throw error;
      },
    );
    replica.hasOwnLogin = login !== undefined;
    return replica;
  } catch (error) {
    throw failureAt('replica', endpoints, error);
  }
}

/**
 * Retries until the replica answers. `replica follow` may start before its replica does, or while
 * the replica has no quorum, which a login needs.
 */
export async function waitForReplica(call: Call, { clock, stop, say }: Omit<Sides, 'replica'>) {
  for (let said = ''; !stop.aborted; await clock.after(retryMs, stop).catch(() => {})) {
    try {
      return await openReplica(call, { serializable: true });
    } catch (error) {
      const cause = error instanceof Failure ? error.cause : error;
      if (!(cause instanceof CallError && cause.isUnanswered)) throw error;
      if (said !== messageOf(error)) say(`${messageOf(error)}; trying again`);
      said = messageOf(error);
    }
  }
  return undefined;
}

function replicaLogin(user: string, passwordFile: string): ConnectionSettings['login'] {
  if (passwordFile !== '') return loginFrom(user || 'root', passwordFile);
  if (user === '') return undefined;
  const at = user.indexOf(':');
  if (at === -1)
    throw badArguments('--replica-user needs name:password, or --replica-password-file');
  return { user: user.slice(0, at), password: user.slice(at + 1) };
}

function loginFrom(user: string, path: string): NonNullable<ConnectionSettings['login']> {
  const read = (): string => decodeText(readFileSync(path)).replace(/\r?\n$/, '');
  let password: string;
  try {
    password = read();
  } catch (error) {
    throw badArguments(fileErrorText('open', path, error));
  }
  if (password === '') throw badArguments(`${path} has no password`);
  return {
    user,
    password,
    reload: () =>
      Promise.resolve()
        .then(read)
        .catch(() => undefined),
  };
}
