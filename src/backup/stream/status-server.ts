import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { systemClock } from '../../base/clock.ts';
import type { Coverage, StreamReport } from '../../base/reports/stream-report.ts';
import { messageOf } from '../../base/text/error-text.ts';
import { badArguments } from '../../command-support/failure.ts';
import { readCatalog } from '../history/catalog.ts';
import { coverageOf } from '../history/coverage.ts';
import { familyOfCluster } from '../history/families.ts';
import { withMetadataCache } from '../history/metadata-cache.ts';
import type { Work } from '../work/work.ts';
import type { ChangeStream } from './change-stream.ts';

/** Listing a bucket costs money, so the interval doubles from the first to the longest. */
const listEveryMs = { first: 1_000, longest: 60_000 };
/** The longest interval is at most this many times `--max-lag`. */
const listEveryLags = 6;
const idleConnectionMs = 10_000;

/** `address` is `HOST:PORT`; an empty host means all interfaces. */
export async function listenForStatus(server: Server, address: string): Promise<void> {
  const [, host, port] = /^\[?(.*?)\]?:(\d{1,5})$/.exec(address) ?? [];
  if (port === undefined) throw badArguments(`--listen-status ${address} is not HOST:PORT`);
  server.setTimeout(idleConnectionMs).listen(Number(port), host || undefined);
  await once(server, 'listening');
}

/**
 * Serves the report of `backup stream` at `/status` and its liveness at `/livez`. Both answer from
 * memory, and neither contains keys or values.
 */
export class StatusServer {
  /**
   * Set once the stream has made sure that no other stream runs for this cluster (stream-claim.ts).
   */
  stream: Pick<ChangeStream, 'clusterId' | 'stall' | 'isStarting' | 'showLife'> | undefined;
  /**
   * Gives what can be restored for a cluster, by the last listing of the backups. It is a function,
   * because that listing may be made before the stream knows its cluster's id.
   */
  #coverageOf: ((clusterId: string) => Coverage) | undefined;
  #listError = '';
  readonly #closed = new AbortController();
  readonly #server = createServer(({ url }, response) => {
    if (url === '/status') {
      response.setHeader('content-type', 'application/json').end(JSON.stringify(this.#report()));
    } else if (url === '/livez')
      response.writeHead(this.stream?.stall?.isFailing ? 503 : 200).end();
    else response.writeHead(404).end();
  });

  async listen(address: string, work: Work, lagMs: number): Promise<void> {
    await listenForStatus(this.#server, address);
    void this.#keepListing(work, Math.min(listEveryMs.longest, listEveryLags * lagMs));
  }

  close(): void {
    this.#closed.abort();
    this.#server.close().closeAllConnections();
  }

  #report(): StreamReport {
    const problem = this.stream?.stall?.message ?? this.#listError;
    const coverage = this.stream && this.#coverageOf?.(this.stream.clusterId);
    const starting = this.stream?.isStarting !== false && { isStarting: true as const };
    return { problem, ...starting, ...(coverage && { coverage }) };
  }

  async #keepListing({ store, site }: Work, longestMs: number): Promise<void> {
    const { signal } = this.#closed;
    const cached = withMetadataCache(store, () => systemClock.monotonicMs());
    let known = '';
    for (let ms = listEveryMs.first; !signal.aborted; ms = Math.min(2 * ms, longestMs)) {
      try {
        const { histories } = await readCatalog(cached);
        const from = { site, nowMs: systemClock.wallMs() };
        this.#coverageOf = (clusterId) => coverageOf(familyOfCluster(histories, clusterId), from);
        const found = histories.map(({ id, end, givenUpMs }) => [id, end > 0, givenUpMs]).join();
        if (found !== known) this.stream?.showLife();
        known = found;
        this.#listError = '';
      } catch (error) {
        this.#listError = messageOf(error);
      }
      await systemClock.after(ms, signal).catch(() => {});
    }
  }
}
