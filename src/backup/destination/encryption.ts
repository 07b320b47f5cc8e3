/** Compression with zstd and encryption to age recipients, as `zstd | age -r …` does it. */
import { pipeline, type Transform } from 'node:stream';
import zlib from 'node:zlib';
import { exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call } from '../../command-support/session/command.ts';
import { type Identity, identitiesOf, identityVariable, recipientsOf } from './age-keys.ts';
import { DamagedBackup } from './backups.ts';

export { identityFlags, recipientFlags } from './age-keys.ts';

type Chunks = AsyncIterable<Uint8Array>;

/** The keys that a command was given. */
export interface Encryption {
  /** The public keys to write to. Empty: files are written in the default format. */
  readonly recipients: readonly string[];
  /** The public keys of the given identities. */
  readonly ownRecipients: readonly string[];
  /** Whether one of the given identities opens a file that was written to these recipients. */
  canOpen(recipients: readonly string[]): boolean;
  /** Throws, naming `what` and the keys that would open it, unless `canOpen`. */
  assertCanOpen(recipients: readonly string[], what: string): void;
  /** Errors of `chunks` pass through unchanged. */
  encrypt(chunks: Chunks): Chunks;
  /**
   * Throws DamagedBackup for a truncated or altered file, and a Failure for a missing or wrong key.
   */
  decrypt(chunks: Chunks, what: string): Chunks;
}

/** The size of age's own chunks. */
const chunkBytes = 64 * 1024;
/** The library keeps a header in memory. This is room for two thousand post-quantum keys. */
const headerBytesMax = 4 * 1024 * 1024;

/** Reads and checks the public keys, the private keys or both, depending on the command's flags. */
export async function encryptionOf(call: Call): Promise<Encryption> {
  return encryptionWith(await recipientsOf(call), await identitiesOf(call));
}

export function encryptionWith(
  recipients: readonly string[],
  identities: readonly Identity[],
): Encryption {
  if (recipients.length + identities.length > 0 && !('createZstdCompress' in zlib)) {
    const words = 'encrypted backups need zstd, which Node.js has since 22.15 and 23.8';
    throw new Failure(exitCodes.error, `${words}: this is ${process.version}`);
  }
  // A file without recipients is not encrypted.
  const canOpen = (wanted: readonly string[]): boolean =>
    wanted.length === 0 || identities.some(({ recipient }) => wanted.includes(recipient));
  return {
    recipients,
    ownRecipients: identities.map(({ recipient }) => recipient),
    canOpen,
    assertCanOpen(wanted, what) {
      if (canOpen(wanted)) return;
      throw noKey(`${what} is encrypted to ${wanted.map(shown).join(', ')}`, identities);
    },
    encrypt: (chunks) => encrypt(chunks, recipients),
    decrypt: (chunks, what) => decrypt(chunks, what, identities),
  };
}

async function* encrypt(chunks: Chunks, recipients: readonly string[]): Chunks {
  // The library would write a file that no key opens.
  if (recipients.length === 0) throw new Error('there is no public key to encrypt to');
  const encrypter = new (await import('age-encryption')).Encrypter();
  for (const recipient of recipients) encrypter.addRecipient(recipient);
  const params = { [zlib.constants.ZSTD_c_checksumFlag]: 1 };
  const zstd = zlib.createZstdCompress({ chunkSize: chunkBytes, params });
  try {
    yield* await encrypter.encrypt(ReadableStream.from(through(chunks, zstd)));
  } finally {
    zstd.destroy();
  }
}

async function* decrypt(chunks: Chunks, what: string, identities: readonly Identity[]): Chunks {
  /**
   * An error that is not about the file's content, such as a failed download or a wrong key. It is
   * thrown as it is, and not reported as damage.
   */
  let passing: Error | undefined;
  let isHeaderRead = false;
  const decrypter = new (await import('age-encryption')).Decrypter();
  // Once the library has read the header, it tries its identities in order until one fits. This
  // first identity opens nothing, and only notes that the header was read.
  decrypter.addIdentity({
    unwrapFileKey() {
      isHeaderRead = true;
      return null;
    },
  });
  for (const { secret } of identities) decrypter.addIdentity(secret);
  decrypter.addIdentity({
    unwrapFileKey(stanzas) {
      const hasPassphrase = stanzas.some(({ args }) => args[0] === 'scrypt');
      const advice = 'is encrypted with a passphrase: open it with "age -d"';
      passing = hasPassphrase
        ? new Failure(exitCodes.error, `${what} ${advice}`)
        : noKey(`${what} is encrypted`, identities);
      return null;
    },
  });
  const source = (async function* (): AsyncGenerator<Uint8Array> {
    let bytes = 0;
    try {
      for await (const chunk of chunks) {
        for (let at = 0; at < chunk.length; at += chunkBytes) {
          if (!isHeaderRead && bytes + at > headerBytesMax) return;
          yield chunk.subarray(at, at + chunkBytes);
        }
        bytes += chunk.length;
      }
    } catch (error) {
      passing = error as Error;
      throw error;
    }
  })();
  try {
    yield* decompressed(await decrypter.decrypt(ReadableStream.from(source)));
  } catch (error) {
    // The library's messages may quote the file.
    const isZstd = /^Z(STD)?_/.test(String((error as NodeJS.ErrnoException).code));
    const why = isHeaderRead ? 'it is cut short or altered' : 'it has no whole age header';
    const words = isZstd ? `decompressed: ${(error as Error).message}` : `decrypted: ${why}`;
    throw passing ?? new DamagedBackup(`${what} cannot be ${words}`);
  } finally {
    // Not awaited: a read ahead may wait for a source that has stalled.
    source.return(undefined).catch(() => undefined);
  }
}

/** Decompresses zstd. A file that was encrypted without compression passes unchanged. */
async function* decompressed(stream: ReadableStream<Uint8Array>): Chunks {
  const rest = stream.values();
  // age yields chunks of 64 KiB unless the content is shorter, so the first chunk has zstd's magic
  // number if there is one.
  const first = Buffer.from((await rest.next()).value ?? []);
  const whole = (async function* (): Chunks {
    yield first;
    yield* rest;
  })();
  const isZstd = /^(28b52ffd|5.2a4d18)/.test(first.toString('hex', 0, 4));
  yield* isZstd ? through(whole, zlib.createZstdDecompress({ chunkSize: chunkBytes })) : whole;
}

/**
 * Pipes the chunks through `transform`. An error in either of them ends both, and is thrown to the
 * reader of the result.
 */
function through(chunks: Chunks, transform: Transform): Chunks {
  return pipeline(chunks, transform, () => undefined);
}

/**
 * None of the given private keys opens a file. `inFields` is the same message for the author of a
 * manifest, with fields instead of flags.
 */
export class WrongKey extends Failure {
  readonly inFields: string;

  constructor(message: string, inFields = message) {
    super(exitCodes.error, message);
    this.inFields = inFields;
  }
}

function noKey(fact: string, identities: readonly Identity[]): Failure {
  const given = identities.map(({ recipient }) => shown(recipient)).join(', ');
  if (given !== '') {
    return new WrongKey(
      `${fact}: none of the given private keys opens it (they belong to ${given})`,
    );
  }
  return new WrongKey(
    `${fact}: give a private key with --identity-file or ${identityVariable}`,
    `${fact}: give a private key with identitySecretRef or, for etcd-ts up, identityFile`,
  );
}

/** Shortens a public key for a message. A post-quantum key has two thousand characters. */
function shown(recipient: string): string {
  return recipient.length > 62 ? `${recipient.slice(0, 61)}…` : recipient;
}
