/**
 * The files by which `etcd-ts db reset-root` asks a running member for a new root password. Anyone
 * who can write them could replace the whole store, so no other proof is needed. A Unix socket is
 * not used, because its path could be too long, and tools that copy a data directory fail on a
 * socket.
 */
import { lchown, lstat, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

type Messages = {
  /** A request expires, so that a copy of the directory cannot repeat it later. */
  readonly request: { readonly hashedPassword: string; readonly expiresMs: number };
  /** The hash has a random salt, and so identifies the request. */
  readonly answer: { readonly hashedPassword: string; readonly error?: string | undefined };
};

const fileBytesMax = 4_096;

/** The file appears whole or not at all. */
export async function writeResetFile<Kind extends keyof Messages>(
  dataDir: string,
  kind: Kind,
  message: Messages[Kind],
): Promise<void> {
  const path = pathOf(dataDir, kind);
  const draft = `${path}.tmp`;
  await rm(draft, { force: true });
  await writeFile(draft, JSON.stringify(message), { mode: 0o600, flag: 'wx' });
  // Under sudo, the member's own user could not read it otherwise.
  if (process.getuid?.() === 0) await lchown(draft, (await stat(dirname(path))).uid, -1);
  await rename(draft, path);
}

/** Reads and removes the file. Returns undefined if there is none, and throws if it is not ours. */
export async function consumeResetFile<Kind extends keyof Messages>(
  dataDir: string,
  kind: Kind,
): Promise<Messages[Kind] | undefined> {
  const path = pathOf(dataDir, kind);
  const found = await lstat(path).catch(() => undefined);
  if (found?.isFile() !== true) return undefined;
  try {
    const text = found.size > fileBytesMax ? '' : await readFile(path, 'utf8');
    if (!text.startsWith('{"hashedPassword":"')) throw new Error(`${path} is no ${kind}`);
    return JSON.parse(text) as Messages[Kind];
  } finally {
    await rm(path, { force: true });
  }
}

function pathOf(dataDir: string, kind: keyof Messages): string {
  return join(dataDir, 'member', `reset-root.${kind}`);
}
