import { plainRandom } from '../../../src/base/random.ts';
import { EtcdClient } from '../../support/etcd-client.ts';

export const prefix = '/registry/pods/';
const everyMs = 50;

/** As `key` in test/clients/go/load/steps.go. */
function keyOf(object: number): string {
  const name = (Math.imul(object, 0x85ebca6b) >>> 0).toString(16).padStart(8, '0');
  return `${prefix}namespace-${String(object % 200).padStart(3, '0')}/app-${name}`;
}

/** Updates a random object twenty times a second, whatever became of the earlier updates. */
export class Writer {
  readonly #client: EtcdClient;
  readonly #timer: NodeJS.Timeout;
  #puts: Promise<number | string>[] = [];

  constructor(endpoint: string, objects: number, bytes: number) {
    this.#client = new EtcdClient(endpoint);
    const value = 'v'.repeat(bytes);
    this.#timer = setInterval(() => {
      const startMs = performance.now();
      const put = this.#client.put(keyOf(plainRandom.below(objects)), value);
      this.#puts.push(put.then(() => performance.now() - startMs, String));
    }, everyMs);
  }

  /** Waits for the updates that were sent since the last call. */
  async takeResults(): Promise<{ worstMs: number; failures: readonly string[] }> {
    const results = await Promise.all(this.#puts.splice(0));
    const times = results.filter((result) => typeof result === 'number');
    const failures = results.filter((result) => typeof result === 'string');
    return { worstMs: times.reduce((a, b) => Math.max(a, b), 0), failures };
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#client.close();
  }
}
