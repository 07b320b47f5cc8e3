import { memoryShare } from '../../../../base/system/memory-share.ts';
import { limits } from '../../../config/limits.ts';
import type { DiskShare } from '../../file-system/disk-share.ts';
import type { FileRange } from '../../file-system/range-writeback.ts';
import { pageBytes } from './prepare-file.ts';

/** Cloud volumes count a write of up to this size as one request. */
const requestPages = (256 * 1024) / pageBytes;
/** A WAL write waits behind at most this many requests, unless the WAL's growth forces more. */
const portionRequestsMax = 4;
/** The WAL may grow by this much for each request, so that many puts share a page of the index. */
const logBytesPerRequest = 128 * 1024;
/** The number of single pages in a probe, and in each of its portions. */
export const probe = { pages: 128, portionPages: 16 };

export type Pacing = {
  readonly share: DiskShare;
  /** The time over which the pages are spread. It is 0 once a caller waits for them. */
  readonly spreadMs: () => number;
  /** The size of the store's file. */
  readonly fileBytes: () => number;
  readonly write: (ranges: readonly FileRange[]) => Promise<void>;
};

/**
 * Sends pages to the disk in small portions between the log's writes. `isWritten` has a 1 for each
 * page to send. While the log is quiet, the portions follow each other without a pause. They stay
 * small, because the log's next write can come at any moment.
 *
 * Two schedules say how much is due, and the faster one counts:
 *
 * - By time, the pages are spread evenly. A disk that cannot keep up only makes that take longer.
 * - By bytes, all pages are written before the log and the file have grown by half their size.
 *   Scattered pages get longer, up to 12 MiB. This share is guaranteed, so a busy log cannot
 *   starve a checkpoint, and the replay after a crash stays bounded.
 */
export async function pacePages(isWritten: Uint8Array, pacing: Pacing): Promise<void> {
  const { share, spreadMs, fileBytes, write } = pacing;
  const requests = requestsFor(isWritten);
  const totalBytes = requests.reduce((sum, { bytes }) => sum + bytes, 0);
  // New writes wait in memory meanwhile, and must not fill the backlog of pending writes.
  const backlogBytes = memoryShare(limits.pendingBacklogBytesMax, 1 / 32);
  const scatteredBytes = Math.min(requests.length * logBytesPerRequest, backlogBytes / 2);
  const allowedBytes = Math.max(totalBytes / 2, scatteredBytes);
  const grownBytes = (): number => share.loggedBytes + fileBytes();
  const [startMs, startBytes] = [share.clock.monotonicMs(), grownBytes()];
  const isSpread = (): boolean => spreadMs() > 0 && share.isContended;
  for (let done = 0; done < requests.length && share.isSlow; ) {
    await (isSpread() ? share.nextTurn() : share.gap());
    const timeShare = isSpread() ? (share.clock.monotonicMs() - startMs) / spreadMs() : 1;
    const byTime = Math.min(timeShare * requests.length, done + portionRequestsMax);
    const byBytes = ((grownBytes() - startBytes) / allowedBytes) * requests.length;
    const portion = requests.slice(done, Math.ceil(Math.max(byTime, byBytes)));
    if (portion.length > 0) await write(joined(portion));
    done += portion.length;
  }
}

/**
 * Times the first of many scattered pages, which tells `share` whether the disk is slow. Fewer
 * pages need no probe, because even a disk of 120 writes a second takes them within a second.
 */
export async function probePages(
  isWritten: Uint8Array,
  { share, write }: Pick<Pacing, 'share' | 'write'>,
): Promise<void> {
  const pages = requestsFor(isWritten)
    .slice(0, probe.pages)
    .map(({ position }) => ({ position, bytes: pageBytes }));
  if (pages.length < probe.pages) return;
  // The first call may start a thread, which must not count as the disk's time.
  await write([]);
  const portions = Array.from({ length: probe.pages / probe.portionPages }, () =>
    pages.splice(0, probe.portionPages),
  );
  await share.probe(portions.map((portion) => () => write(portion)));
}

/** Returns the runs of adjacent pages, split into pieces of at most `requestPages`. */
function requestsFor(isWritten: Uint8Array): FileRange[] {
  const requests: FileRange[] = [];
  for (let first = isWritten.indexOf(1); first >= 0; ) {
    let end = first + 1;
    while (end < first + requestPages && isWritten[end] === 1) end += 1;
    requests.push({ position: first * pageBytes, bytes: (end - first) * pageBytes });
    first = isWritten.indexOf(1, end);
  }
  return requests;
}

/** Joins adjacent requests, because some disks accept larger requests. */
function joined(requests: readonly FileRange[]): FileRange[] {
  const ranges: FileRange[] = [];
  for (const { position, bytes } of requests) {
    const last = ranges.at(-1);
    if (last === undefined || last.position + last.bytes < position)
      ranges.push({ position, bytes });
    else ranges[ranges.length - 1] = { ...last, bytes: last.bytes + bytes };
  }
  return ranges;
}
