import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KubernetesObject } from '@kubernetes/client-node';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { FakeApiServer } from '../../../test/support/operator/fake-api-server.ts';
import { silentLog } from '../../base/log.ts';
import { Informer, type ListWatchClient } from './informers.ts';
import { KubernetesError, type ObjectList, type WatchEvent } from './kubernetes-client.ts';
import { resources } from './resources.ts';

type Event = WatchEvent<KubernetesObject>;
type Script = { list: (() => ObjectList<KubernetesObject>)[]; watch: (Event[] | Error)[] };

/** Answers lists and watches from a script; a watch beyond it stays open. */
class ScriptedServer implements ListWatchClient {
  readonly calls: string[] = [];
  readonly #script: Script;

  constructor(script: Script) {
    this.#script = script;
  }

  async list<T extends KubernetesObject>(
    _resource: unknown,
    namespace: string,
    _selector: unknown,
    _signal?: AbortSignal,
    keep = (item: T): T | undefined => item,
  ): Promise<ObjectList<T>> {
    this.calls.push(`list ${namespace}`);
    const next = this.#script.list.shift();
    if (next === undefined) throw new Error('no more lists');
    const list = next() as ObjectList<T>;
    return { ...list, items: list.items.flatMap((item) => keep(item) ?? []) };
  }

  async *watch<T extends KubernetesObject>(
    _resource: unknown,
    _namespace: string,
    _selector: string,
    resourceVersion: string,
    signal: AbortSignal,
  ): AsyncGenerator<WatchEvent<T>> {
    this.calls.push(`watch ${resourceVersion}`);
    const events = this.#script.watch.shift();
    if (events instanceof Error) throw events;
    for (const event of events ?? []) yield event as WatchEvent<T>;
    if (events !== undefined) return;
    await new Promise((_resolve, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason as Error));
    });
  }
}

function pod(name: string, version: number): KubernetesObject {
  return { metadata: { namespace: 'n', name, uid: name, resourceVersion: String(version) } };
}

const listOf = (version: number, ...items: KubernetesObject[]) => {
  return () => ({ items, resourceVersion: String(version) });
};

async function informed(
  script: Script,
  body: (bench: {
    server: ScriptedServer;
    clock: ManualClock;
    informer: Informer<KubernetesObject>;
    names: () => readonly string[];
  }) => Promise<void>,
  isOptional = false,
): Promise<void> {
  const server = new ScriptedServer(script);
  const clock = new ManualClock();
  const options = {
    resource: resources.pod,
    namespaces: [],
    labelSelector: '' as const,
    isOptional,
  };
  const informer = new Informer({ ...options, client: server, clock, log: silentLog }, () => {});
  const abort = new AbortController();
  informer.start(abort.signal);
  await turns();
  const names = (): readonly string[] =>
    [...informer.cache.values()].map(({ metadata }) => metadata?.name ?? '');
  try {
    await body({ server, clock, informer, names });
  } finally {
    abort.abort();
  }
}

test('it lists, then watches from the version of the list, and resumes without a list', async () => {
  const watch: Event[][] = [
    [
      { type: 'ADDED', object: pod('b', 11) },
      { type: 'DELETED', object: pod('a', 12) },
      { type: 'BOOKMARK', object: { metadata: { resourceVersion: '20' } } },
    ],
  ];
  const list = [listOf(10, pod('a', 5))];
  await informed({ list, watch }, async ({ server, clock, names }) => {
    assert.deepEqual(names(), ['b']);
    assert.deepEqual(server.calls, ['list ', 'watch 10']);
    clock.advance(1_000);
    await turns();
    assert.deepEqual(server.calls.slice(2), ['watch 20'], 'a watch that ended');
  });
});

test('a throttled watch waits as asked and resumes, and a broken one lists', async () => {
  const watch = [new KubernetesError(429, '', 'busy', 5_000), new Error('reset')];
  await informed({ list: [listOf(10), listOf(20)], watch }, async ({ server, clock }) => {
    const callsAfter = async (ms: number) => {
      clock.advance(ms);
      await turns();
      return server.calls.splice(0);
    };
    assert.deepEqual(await callsAfter(4_999), ['list ', 'watch 10']);
    assert.deepEqual(await callsAfter(1), ['watch 10']);
    assert.deepEqual(await callsAfter(1_000), ['list ', 'watch 20']);
  });
});

test('it lists after ten minutes without an event, and else once an hour', async () => {
  for (const [minutesBetween, watches] of [
    [10, 1],
    [6, 10],
  ] as const) {
    const watch = Array.from({ length: 10 }, (_, at): Event[] => [
      { type: 'BOOKMARK', object: pod('', at + 2) },
    ]);
    await informed({ list: [listOf(1), listOf(1)], watch }, async ({ server, clock }) => {
      for (let round = 0; round < watches; round += 1) {
        clock.advance(minutesBetween * 60_000);
        await turns();
      }
      assert.equal(server.calls.indexOf('list ', 1), 1 + watches);
    });
  }
});

test('a version that is too old starts over with a list', async () => {
  const watch: Event[][] = [[{ type: 'ERROR', object: { code: 410, message: 'too old' } }]];
  const list = [listOf(10, pod('a', 5), pod('gone', 6)), listOf(30, pod('a', 5))];
  await informed({ list, watch }, async ({ server, names, clock }) => {
    clock.advance(1_000);
    await turns();
    assert.deepEqual(server.calls, ['list ', 'watch 10', 'list ', 'watch 30']);
    assert.deepEqual(names(), ['a']);
  });
});

test('an error is retried after a wait, and it is not synced before its first list', async () => {
  const fail = (): never => {
    throw new KubernetesError(500, '', 'down');
  };
  await informed(
    { list: [fail, fail, listOf(1)], watch: [] },
    async ({ clock, informer, server }) => {
      assert.equal(informer.isSynced, false);
      clock.advance(200);
      await turns();
      assert.equal(informer.isSynced, false);
      clock.advance(400);
      await turns();
      assert.equal(informer.isSynced, true);
      assert.deepEqual(server.calls, ['list ', 'list ', 'list ', 'watch 1']);
    },
  );
});

test('an optional resource that may not be read holds nothing up', async () => {
  const forbid = (): never => {
    throw new KubernetesError(403, 'Forbidden', 'no');
  };
  const script = { list: [forbid], watch: [] };
  await informed(
    script,
    async ({ informer }) => {
      assert.equal(informer.isSynced, true);
      assert.equal(informer.isAllowed, false);
    },
    true,
  );
});

test('the cache follows a store that was restored to an earlier revision', async () => {
  const list = [
    listOf(5_000, pod('a', 4_000), pod('ghost', 4_999)),
    listOf(1_002, pod('a', 1_001)),
  ];
  await informed({ list, watch: [[]] }, async ({ informer, names, clock }) => {
    assert.deepEqual(names(), ['a', 'ghost']);
    clock.advance(1_000);
    await turns();
    assert.deepEqual(names(), ['a']);
    assert.equal(informer.cache.get('n', 'a')?.metadata?.resourceVersion, '1001');
  });
});

test('the informer backs off from a server that ends every watch at once', async () => {
  const list = Array.from({ length: 100 }, () => listOf(1));
  const watch: Event[][] = list.map(() => []);
  await informed({ list, watch }, async ({ server, clock }) => {
    for (let second = 0; second < 60; second += 1) {
      clock.advance(1_000);
      await turns(5);
    }
    assert.ok(server.calls.length < 30, `${server.calls.length} calls`);
  });
});

test('an object whose handler throws does not keep the others out of the cache', async (t) => {
  const server = new FakeApiServer();
  for (const namespace of ['a', 'b'])
    server.store(resources.pod, { metadata: { namespace, name: 'x' } });
  const options = {
    resource: resources.pod,
    namespaces: [],
    labelSelector: '',
    isOptional: false,
  } as const;
  const informer = new Informer(
    { ...options, client: server, clock: new ManualClock(), log: silentLog },
    () => assert.fail(),
  );
  informer.start(t.signal);
  await turns();
  assert.ok(informer.isSynced && informer.cache.get('b', 'x'));
});
