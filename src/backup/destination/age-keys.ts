/**
 * Reads age keys from flags, files and variables. A message says where a key was found and never
 * quotes it, because any line may be a private key in the wrong place.
 */
import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import type { Flag, FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { Environment } from '../../command-support/session/global-flags.ts';

const recipientsVariable = 'ETCD_TS_AGE_RECIPIENTS';
export const identityVariable = 'ETCD_TS_AGE_IDENTITY';

export const recipientFlags: readonly Flag[] = [
  {
    name: 'encrypt-to',
    type: 'text',
    about: 'Compress and encrypt to this age public key (repeatable, or separated by commas)',
  },
  {
    name: 'recipients-file',
    type: 'text',
    about: `File of age public keys to encrypt to (or its text in ${recipientsVariable})`,
  },
];

export const identityFlags: readonly Flag[] = [
  {
    name: 'identity-file',
    type: 'text',
    about: `File of age private keys (repeatable; or its text in ${identityVariable})`,
  },
];

/** A private key and the public key that belongs to it. */
export type Identity = { readonly secret: string; readonly recipient: string };

/** The part of a command's call that may have keys. */
export type KeySources = {
  readonly flags: FlagValues;
  readonly session: { readonly environment: Environment };
};

type Key = { readonly text: string; readonly where: string };

/** Room for five hundred post-quantum public keys. */
const fileBytesMax = 1024 * 1024;
const privateKey = /AGE-SECRET-KEY-|AGE-PLUGIN-|PRIVATE KEY/i;
/** age-keygen prints this before the public key, on standard error. */
const publicKeyLabel = /^Public key:\s*/;

/**
 * Returns the public keys to encrypt to. The result is empty if neither a flag nor the variable is
 * given. A command that does not declare `recipientFlags` ignores the variable too.
 */
export async function recipientsOf(call: KeySources): Promise<readonly string[]> {
  if (!hasFlags(call, recipientFlags)) return [];
  const typed = call.flags.typed('encrypt-to').flatMap((text) => {
    const keys = keysIn(text, '--encrypt-to').flatMap((line) => line.text.split(/[\s,]+/));
    if (privateKey.test(text)) throw notPublic('--encrypt-to');
    if (keys.every((key) => key === '')) throw badArguments('--encrypt-to has no key');
    return keys.filter((key) => key !== '');
  });
  const keys = [
    ...typed.map((text, i) => ({ text, where: `key ${i + 1} of --encrypt-to` })),
    ...(await keysOf(call, 'recipients-file', recipientsVariable)),
  ];
  const recipients = new Set<string>();
  for (const key of keys) recipients.add(await recipientOf(key));
  if (new Set(Array.from(recipients, (one) => one.startsWith('age1pq1'))).size > 1) {
    const why = 'the classic key would undo the protection';
    throw badArguments(`post-quantum and classic public keys cannot be mixed: ${why}`);
  }
  return [...recipients];
}

export async function identitiesOf(call: KeySources): Promise<readonly Identity[]> {
  if (!hasFlags(call, identityFlags)) return [];
  const keys = await keysOf(call, 'identity-file', identityVariable);
  const unlabelled = keys.filter(({ text }) => !publicKeyLabel.test(text));
  const identities: Identity[] = [];
  for (const key of unlabelled.length > 0 ? unlabelled : keys) {
    identities.push(await identityOf(key));
  }
  return identities;
}

function hasFlags({ flags }: KeySources, wanted: readonly Flag[]): boolean {
  return Array.from(flags.all).some(({ name }) => name === wanted[0]?.name);
}

async function keysOf(
  { flags, session }: KeySources,
  flag: string,
  variable: string,
): Promise<Key[]> {
  const keys: Key[] = [];
  for (const path of flags.typed(flag)) {
    keys.push(...keysIn(await readKeyFile(path, flag), `--${flag} ${path}`));
  }
  const text = session.environment[variable];
  if (text?.trim() === '') throw badArguments(`${variable} is set but empty: fill or unset it`);
  return text === undefined ? keys : [...keys, ...keysIn(text, variable)];
}

async function readKeyFile(path: string, flag: string): Promise<string> {
  if (path === '') throw badArguments(`--${flag} is empty`);
  if (privateKey.test(path)) throw badArguments(`--${flag} takes a file's name, not a private key`);
  const bytes = await buffer(createReadStream(path, { end: fileBytesMax })).catch((error) => {
    throw badArguments(`--${flag} ${path} cannot be read: ${(error as Error).message}`);
  });
  if (bytes.length > fileBytesMax) throw badArguments(`--${flag} ${path} is too large for keys`);
  // Windows PowerShell redirects to UTF-16.
  return bytes.toString(bytes[0] === 0xff && bytes[1] === 0xfe ? 'utf16le' : 'utf8');
}

/** Returns the lines that are neither blank nor comments. Throws if there is none. */
function keysIn(text: string, source: string): readonly Key[] {
  if (/^\s*(age-encryption\.org\/|-----BEGIN AGE ENCRYPTED FILE)/.test(text)) {
    const advice = 'open it with "age -d" and pass on what that prints';
    throw badArguments(`${source} is itself encrypted, as with a passphrase: ${advice}`);
  }
  if (/^\s*(ssh-|ecdsa-|sk-|-----BEGIN \w+ PRIVATE KEY)/m.test(text)) {
    throw badArguments(`${source} has an SSH key, which is not supported: use age-keygen`);
  }
  const keys = text
    .split(/\r\n?|\n/)
    // `trim` also removes a byte order mark.
    .map((line, i) => ({ text: line.trim(), where: `line ${i + 1} of ${source}` }))
    .filter((line) => line.text !== '' && !line.text.startsWith('#'))
    .map((line) => ({ ...line, text: line.text.replace(/\s+#.*/, '') }));
  if (keys.length === 0) throw badArguments(`${source} has no key`);
  return keys;
}

async function recipientOf({ text, where }: Key): Promise<string> {
  if (privateKey.test(text)) throw notPublic(where);
  const recipient = text.replace(publicKeyLabel, '');
  if (!recipient.startsWith('age1')) {
    throw badArguments(`${where} is not an age public key, which begins with "age1"`);
  }
  if (/^age1(?!pq1)[a-z]{3,20}1/.test(recipient)) throw needsPlugin(where);
  const encrypter = new (await import('age-encryption')).Encrypter();
  try {
    encrypter.addRecipient(recipient);
    await encrypter.encrypt('');
    return recipient;
  } catch {
    throw mistyped(where);
  }
}

/**
 * Generates a private key, such as the one that encrypts undo files. It is post-quantum, so that
 * those files are never less protected than the backups, whichever kind of key the backups use.
 */
export async function newIdentity(): Promise<string> {
  return await (await import('age-encryption')).generateHybridIdentity();
}

export async function identityOf({ text, where }: Key): Promise<Identity> {
  if (text.startsWith('AGE-PLUGIN-')) throw needsPlugin(where);
  if (!text.startsWith('AGE-SECRET-KEY-')) {
    const isPublic = text.replace(publicKeyLabel, '').startsWith('age1');
    const is = isPublic ? 'is a public key, not' : 'is not';
    throw badArguments(`${where} ${is} an age private key, which begins with "AGE-SECRET-KEY-"`);
  }
  const { identityToRecipient } = await import('age-encryption');
  // The library's message would repeat the key.
  const recipient = await identityToRecipient(text).catch(() => Promise.reject(mistyped(where)));
  return { secret: text, recipient };
}

function notPublic(where: string): Error {
  return badArguments(`${where} has a private key: give the public one ("age-keygen -y FILE")`);
}

function needsPlugin(where: string): Error {
  return badArguments(`${where} is a key of an age plugin, which is not supported`);
}

function mistyped(where: string): Error {
  return badArguments(`${where} is not a valid age key: it is mistyped or cut short`);
}
