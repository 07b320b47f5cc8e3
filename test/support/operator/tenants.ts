/** The operator's controller with two namespaces: `db`, which a test fills, and a neighbour. */
import type { KubernetesObject } from '@kubernetes/client-node';
import { silentLog } from '../../../src/base/log.ts';
import { apiVersion } from '../../../src/operator/api/etcd-cluster.ts';
import { Controller } from '../../../src/operator/kubernetes/controller.ts';
import { EventRecorder } from '../../../src/operator/kubernetes-client/event-recorder.ts';
import { nameOf } from '../../../src/operator/kubernetes-client/kubernetes-client.ts';
import {
  collectionPath,
  type ObjectName,
  objectPath,
  type Resource,
  resourceOf,
} from '../../../src/operator/kubernetes-client/resources.ts';
import { OperatorMetrics } from '../../../src/operator/metrics.ts';
import { ManualClock, turns } from '../manual-clock.ts';
import { FakeApiServer } from './fake-api-server.ts';
import { podSettings } from './operator-fixtures.ts';

export type Request = { readonly verb: string; readonly path: string; readonly selector: string };

export function declared(kind: string, spec: unknown, more: object = {}): KubernetesObject {
  const metadata = { namespace: 'db', name: 'main', generation: 1 };
  const object = { apiVersion, kind, metadata, spec, ...more };
  return object;
}

export class Tenants implements AsyncDisposable {
  readonly server = new FakeApiServer();
  /** Every request but the informers' first lists and watches. */
  readonly requests: Request[] = [];
  readonly controller: Controller;
  readonly #clock = new ManualClock();
  readonly #abort = new AbortController();
  readonly #running: Promise<void>;

  constructor(objects: readonly KubernetesObject[], cacheBytesMax?: number) {
    for (const object of objects) this.store(object);
    const [client, clock, log] = [this.#recordingClient(), this.#clock, silentLog];
    this.controller = new Controller({
      client,
      clock,
      log,
      namespaces: [],
      settings: podSettings,
      mayAct: () => true,
      cacheBytesMax,
      metrics: new OperatorMetrics({
        queueDepth: () => 0,
        isLeading: () => true,
      }),
      events: new EventRecorder(client, 'test', clock, log),
    });
    this.#running = this.controller.run(this.#abort.signal);
    this.requests.length = 0;
  }

  store(object: KubernetesObject): void {
    this.server.store(resourceOf(object.kind), object);
  }

  async pass(seconds = 2): Promise<void> {
    for (let passed = 0; passed < seconds; passed += 1) {
      this.#clock.advance(1_000);
      await turns(4);
    }
  }

  /** As JSON. */
  statusOf(kind: string, name = 'main'): string {
    const path = objectPath(resourceOf(kind), { namespace: 'db', name });
    return JSON.stringify((this.server.objects.get(path) as { status?: object }).status ?? {});
  }

  /** Whether a new cluster in another namespace gets its member. */
  async servesNeighbour(): Promise<boolean> {
    const metadata = { namespace: 'other', name: 'next', generation: 1 };
    this.store(declared('EtcdCluster', { size: 1 }, { metadata }));
    // The CA, the certificate, the claim and the StatefulSet take a pass each.
    await this.pass(4);
    return this.server.writes.includes('apply StatefulSet next-0');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#abort.abort();
    await this.#running;
  }

  /** Builds each path as KubernetesClient does, so a refused name makes no request. */
  #recordingClient(): FakeApiServer {
    const recording =
      (verb: 'get') =>
      async (...given: [Resource, unknown, unknown]) => {
        this.requests.push(requestOf(verb, ...given));
        return await Reflect.apply(this.server[verb], this.server, given);
      };
    return new Proxy(this.server, {
      get: (server, verb) =>
        verb === 'watch' ? server.watch.bind(server) : recording(verb as 'get'),
    });
  }
}

function requestOf(verb: string, resource: Resource, target: unknown, terms: unknown): Request {
  if (verb === 'list') {
    const selector = typeof terms === 'string' ? terms : (terms as { fields: string }).fields;
    return { verb, path: collectionPath(resource, target as string), selector };
  }
  const at = ['create', 'apply'].includes(verb) ? nameOf(target as object) : (target as ObjectName);
  const path =
    verb === 'create' ? collectionPath(resource, at.namespace) : objectPath(resource, at);
  return { verb, path, selector: '' };
}
