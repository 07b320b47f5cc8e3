/** A client that keeps writing to the real cluster, through each of its members in turn. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { V1Secret } from '@kubernetes/client-node';
import { resources } from '../../src/operator/kubernetes-client/resources.ts';
import { ports } from '../../src/operator/resources/names.ts';
import { Ledger } from '../faults/crash/ledger.ts';
import { LedgerWriter } from '../support/ledger-writer.ts';
import { SecuredClient } from '../support/network/secured-client.ts';
import { until } from '../support/until.ts';
import type { Fleet } from './fleet.ts';
import { textsIn } from './kubelets.ts';

const PAUSE_MS = 250;
const TIMEOUT_MS = 3_000;

export class RealWriter implements AsyncDisposable {
  readonly ledger = new Ledger('/fleet/');
  readonly #clients: readonly SecuredClient[];
  readonly #writer = new LedgerWriter(this.ledger);

  private constructor(clients: readonly SecuredClient[]) {
    this.#clients = clients;
    const pauseMs = () => PAUSE_MS * clients.length;
    for (const client of clients)
      this.#writer.start({ nextClient: () => client, valueBytes: () => 100, pauseMs });
  }

  static async start({ plane, kubelets, folder }: Fleet, namespace: string): Promise<RealWriter> {
    const save = async (name: string, key: string): Promise<string> => {
      const secret = await plane.client.get<V1Secret>(resources.secret, { namespace, name });
      const path = join(folder, `${name}-${key}`);
      writeFileSync(path, textsIn(secret ?? {})[key] ?? '');
      return path;
    };
    const files = {
      cacert: await save('main-client-tls', 'ca.crt'),
      cert: await save('main-client-tls', 'tls.crt'),
      key: await save('main-client-tls', 'tls.key'),
      passwordFile: await save('main-root', 'password'),
      command: '',
    };
    const urls = kubelets.pods
      .inNamespace(namespace)
      .map(({ status }) => `https://${status?.podIP}:${ports.client}`);
    return new RealWriter(urls.map((url) => new SecuredClient(url, TIMEOUT_MS, () => files)));
  }

  /** Waits for new acknowledgements, and then lists the acknowledged writes that are missing. */
  async complaints(): Promise<readonly string[]> {
    const { ledger } = this;
    const before = ledger.acknowledgedCount;
    await until('the real cluster takes writes', () => ledger.acknowledgedCount > before + 3);
    await this.#writer.stop();
    return await until('the real cluster is read', () =>
      Promise.any(this.#clients.map((client) => ledger.complaints(client))),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#writer.stop();
    for (const client of this.#clients) client.close();
  }
}
