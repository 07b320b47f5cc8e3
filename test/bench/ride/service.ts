import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { probeResults } from '../pod/kubelet.ts';
import { readinessProbe } from '../pod/member-pod.ts';

type Ports = { readonly client: number; readonly metrics: number };

/**
 * A Service without kube-proxy's delay. New connections go in turn to the members that pass the
 * readiness probe and accept them. It never closes a connection that both ends keep.
 */
export class Service implements Disposable {
  readonly #entrances = new Map<Ports, Server>();
  readonly #members: Set<Ports>;
  /** In the order of their turns. */
  readonly #ready = new Set<Ports>();
  #isBalancing = false;

  constructor(members: readonly Ports[]) {
    this.#members = new Set(members);
    for (const member of members) {
      const server = createServer({ noDelay: true }, (one) => void this.#forward(one, member));
      this.#entrances.set(member, server.listen(0, '127.0.0.1'));
      void this.#probe(member);
    }
  }

  /** An address that leads to this member until `balance`, so a test can place its clients. */
  urlTo(member: Ports): string {
    const address = this.#entrances.get(member)?.address() as AddressInfo;
    return `https://127.0.0.1:${address.port}`;
  }

  /** From now on, all addresses are alike. */
  balance(): void {
    this.#isBalancing = true;
  }

  get isEmpty(): boolean {
    return this.#ready.size === 0;
  }

  get isWhole(): boolean {
    return this.#ready.size === this.#members.size;
  }

  /** A pod that is deleted leaves its Service without a probe. */
  remove(member: Ports): void {
    this.#members.delete(member);
    this.#ready.delete(member);
  }

  [Symbol.dispose](): void {
    this.#members.clear();
    for (const server of this.#entrances.values()) server.close();
  }

  async #probe(member: Ports): Promise<void> {
    const { failureThreshold = 3 } = readinessProbe;
    let failures = 0;
    for await (const passes of probeResults(readinessProbe, member.metrics)) {
      if (!this.#members.has(member)) return;
      failures = passes ? 0 : failures + 1;
      if (passes) this.#ready.add(member);
      if (failures >= failureThreshold) this.#ready.delete(member);
    }
  }

  async #forward(client: Socket, home: Ports): Promise<void> {
    client.on('error', () => {}); // `close` follows.
    for (const member of this.#isBalancing ? Array.from(this.#ready) : [home]) {
      if (this.#ready.delete(member)) this.#ready.add(member);
      const server = connect({ port: member.client, host: '127.0.0.1', noDelay: true });
      if (!(await once(server, 'connect').catch(() => false))) continue;
      server.on('error', () => client.destroySoon());
      client.on('close', () => server.destroySoon());
      client.pipe(server).pipe(client);
      return;
    }
    client.destroy();
  }
}
