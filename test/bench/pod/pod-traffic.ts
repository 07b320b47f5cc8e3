import assert from 'node:assert/strict';
import type { V1Probe } from '@kubernetes/client-node';
import { probeResults } from './kubelet.ts';
import { livenessProbe, readinessProbe } from './member-pod.ts';
import { type OperatorAccess, startOperator } from './operator.ts';

/** What reaches the operator's pods without any client: probes, and the operator's streams. */
export class PodTraffic implements AsyncDisposable {
  readonly #running = new AsyncDisposableStack();
  readonly #failures: string[] = [];

  /** Go etcd has no stream for the operator, so it gets no `operator`. */
  async start(metricsPorts: readonly number[], operator?: OperatorAccess): Promise<void> {
    if (operator !== undefined) await startOperator(operator, this.#running);
    for (const port of metricsPorts) {
      for (const probe of [readinessProbe, livenessProbe]) void this.#probe(probe, port);
    }
  }

  /** A probe that fails costs something else than one that passes. */
  assertProbesPassed(): void {
    assert.deepEqual(this.#failures, []);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#running.disposeAsync();
  }

  async #probe(probe: V1Probe, port: number): Promise<void> {
    let failures = 0;
    for await (const passes of probeResults(probe, port)) {
      if (this.#running.disposed) return;
      failures = passes ? 0 : failures + 1;
      if (failures === probe.failureThreshold) this.#failures.push(`${probe.httpGet?.path} fails`);
    }
  }
}
