import { get } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import type { V1Probe } from '@kubernetes/client-node';

/** The kubelet's, which also opens a new connection for each probe. */
const headers = { 'User-Agent': 'kube-probe/1.37', Accept: '*/*', Connection: 'close' };

/** Sends a probe at its period until the caller leaves the loop, and yields whether it passed. */
export async function* probeResults(probe: V1Probe, port: number): AsyncGenerator<boolean> {
  const { httpGet, periodSeconds = 10, timeoutSeconds = 1 } = probe;
  for (;;) {
    const period = sleep(1_000 * periodSeconds, undefined, { ref: false });
    const signal = AbortSignal.timeout(1_000 * timeoutSeconds);
    yield await new Promise<boolean>((resolve) => {
      get(`http://127.0.0.1:${port}${httpGet?.path}`, { headers, signal, agent: false }, (answer) =>
        resolve(answer.resume().statusCode === 200),
      ).on('error', () => resolve(false));
    });
    await period;
  }
}
