import { request as plainRequest } from 'node:http';
import { request as tlsRequest } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Cluster, podsOf } from '../kubernetes.ts';

/** A client without credentials that keeps asking both ports of every member, with and without TLS. */
export class Stranger {
  /** The URLs that have answered. */
  readonly admitted = new Set<string>();
  /** How often a port was open and ended the connection, which shows that the pods were reached. */
  refusals = 0;
  #isStopping = false;
  readonly #asking: Promise<void>;

  constructor(cluster: Cluster) {
    this.#asking = this.#keepAsking(cluster);
  }

  stop(): Promise<void> {
    this.#isStopping = true;
    return this.#asking;
  }

  async #keepAsking(cluster: Cluster): Promise<void> {
    for (; !this.#isStopping; await sleep(500)) {
      const pods = await podsOf(cluster).catch(() => []);
      const urls = pods
        .flatMap(({ status }) => status?.podIP ?? [])
        .flatMap((address) => [`${address}:2379`, `${address}:2380`])
        .flatMap((port) => [`http://${port}`, `https://${port}`]);
      await Promise.all(
        urls.map(async (url) => {
          const answer = await askVersion(url);
          if (answer === 'admitted') this.admitted.add(url);
          if (answer === 'refused') this.refusals += 1;
        }),
      );
    }
  }
}

/** Whoever gets an answer to `/version` has passed the port's check of certificates. */
export function askVersion(
  url: string,
  certificate?: { readonly cert: string; readonly key: string },
): Promise<'admitted' | 'refused' | 'unreachable'> {
  const signal = AbortSignal.timeout(3_000);
  const options = { ...certificate, signal, agent: false, rejectUnauthorized: false };
  return new Promise((resolve) => {
    (url.startsWith('https:') ? tlsRequest : plainRequest)(`${url}/version`, options)
      .on('response', (response) => {
        resolve(response.statusCode === 200 ? 'admitted' : 'refused');
        response.destroy();
      })
      .on('error', ({ syscall }: NodeJS.ErrnoException) =>
        resolve(signal.aborted || syscall === 'connect' ? 'unreachable' : 'refused'),
      )
      .end();
  });
}
