import type { CatalogSource } from './catalog.ts';

type Entry = { readonly stamp: string; readonly seenMs: number; text?: string | undefined };

/**
 * A bucket's times have whole seconds, so a fresh file may change again under the same stamp (its
 * size and time).
 */
const settleMs = 2_000;

/**
 * Rereads metadata only if the listing shows another size or time. `backup stream` reads the
 * metadata of all backups every minute, and each request to a bucket costs money. Only the last
 * listing's files are kept.
 */
export function withMetadataCache(store: CatalogSource, monotonicMs: () => number): CatalogSource {
  let entries = new Map<string, Entry>();
  return {
    async list() {
      const files = await store.list();
      const [before, seenMs] = [entries, monotonicMs()];
      entries = new Map();
      for (const { name, bytes, modifiedMs } of files) {
        const [known, stamp] = [before.get(name), `${bytes} ${modifiedMs}`];
        if (modifiedMs > 0) entries.set(name, known?.stamp === stamp ? known : { stamp, seenMs });
      }
      return files;
    },
    async readText(name) {
      const entry = entries.get(name);
      if (!entry || monotonicMs() - entry.seenMs < settleMs) return await store.readText(name);
      entry.text ??= await store.readText(name);
      return entry.text;
    },
  };
}
