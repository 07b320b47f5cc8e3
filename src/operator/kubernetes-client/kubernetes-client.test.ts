import assert from 'node:assert/strict';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { KubeConfig, type KubernetesObject } from '@kubernetes/client-node';
import {
  KubernetesClient,
  KubernetesError,
  type KubernetesTimes,
  type WatchEvent,
} from './kubernetes-client.ts';
import { matching, resources } from './resources.ts';

type Seen = {
  readonly line: string;
  readonly type: string | undefined;
  readonly accept: string | undefined;
  readonly body: string;
};
type Answer = (request: Seen, response: ServerResponse) => void;

/** Runs a scripted API server that records its requests. */
async function withServer(
  answer: Answer,
  body: (client: KubernetesClient, seen: readonly Seen[]) => Promise<void>,
  times?: KubernetesTimes,
): Promise<void> {
  const seen: Seen[] = [];
  const server = createServer((request, response) => {
    void textOf(request).then((text) => {
      const line = `${request.method} ${request.url}`;
      const { accept, 'content-type': type } = request.headers;
      seen.push({ line, type, accept, body: text });
      answer(seen.at(-1) as Seen, response);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  const kubeConfig = new KubeConfig();
  kubeConfig.loadFromClusterAndUser(
    { name: 'c', server: `http://127.0.0.1:${port}`, skipTLSVerify: true },
    { name: 'u', token: 'secret' },
  );
  const client = new KubernetesClient(kubeConfig, times);
  try {
    await body(client, seen);
  } finally {
    client.close();
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  }
}

async function textOf(request: IncomingMessage): Promise<string> {
  let text = '';
  for await (const chunk of request) text += String(chunk);
  return text;
}

function json(status: number, value: object): Answer {
  return (_request, response) => {
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(value));
  };
}

const pod = { namespace: 'n', name: 'p' };

test('a list returns all pages and gives each item its kind', async () => {
  const answer: Answer = ({ line }, response) => {
    const isSecond = line.includes('continue=more');
    const page = isSecond
      ? { items: [{ metadata: { name: 'b' } }], metadata: { resourceVersion: '7' } }
      : { items: [{ metadata: { name: 'a' } }], metadata: { continue: 'more' } };
    response.end(JSON.stringify(page));
  };
  await withServer(answer, async (client, seen) => {
    const list = await client.list(resources.statefulSet, 'n', matching({ x: 'y' }));
    assert.deepEqual(
      list.items.map(({ kind, apiVersion, metadata }) => `${apiVersion} ${kind} ${metadata?.name}`),
      ['apps/v1 StatefulSet a', 'apps/v1 StatefulSet b'],
    );
    assert.equal(list.resourceVersion, '7');
    const path = '/apis/apps/v1/namespaces/n/statefulsets?limit=100&labelSelector=x%3Dy';
    assert.deepEqual(
      seen.map(({ line }) => line),
      [`GET ${path}`, `GET ${path}&continue=more`],
    );
  });
});

test('a watch is read line by line, wherever the network cuts it', async () => {
  const answer: Answer = (_request, response) => {
    const lines =
      '{"type":"ADDED","object":{"metadata":{"name":"é"}}}\n{"type":"BOOKMARK","object":{}}\n';
    const bytes = Buffer.from(lines);
    const cut = bytes.indexOf(0xc3) + 1;
    response.write(bytes.subarray(0, cut));
    setImmediate(() => response.end(bytes.subarray(cut)));
  };
  await withServer(answer, async (client, seen) => {
    const events: WatchEvent<KubernetesObject>[] = [];
    const signal = new AbortController().signal;
    for await (const event of client.watch(resources.pod, '', '', '5', signal)) events.push(event);
    assert.deepEqual(events, [
      { type: 'ADDED', object: { metadata: { name: 'é' } } },
      { type: 'BOOKMARK', object: {} },
    ]);
    assert.match(seen[0]?.line ?? '', /^GET \/api\/v1\/pods\?watch=true&.*resourceVersion=5/);
  });
});

test('an aborted watch ends', async () => {
  const answer: Answer = (_request, response) => {
    response.write('{"type":"ADDED","object":{}}\n');
  };
  await withServer(answer, async (client) => {
    const abort = new AbortController();
    await assert.rejects(async () => {
      for await (const _event of client.watch(resources.pod, '', '', '5', abort.signal)) {
        abort.abort();
      }
    });
  });
});

test('apply is server-side apply by one field manager', async () => {
  await withServer(json(200, { metadata: { name: 'p' } }), async (client, seen) => {
    await client.apply(resources.pod, { metadata: pod });
    const [request] = seen;
    const path = '/api/v1/namespaces/n/pods/p?fieldManager=etcd-ts-operator&force=true';
    assert.equal(request?.line, `PATCH ${path}`);
    assert.equal(request.type, 'application/apply-patch+yaml');
  });
});

test('a delete sends the UID as a precondition', async () => {
  await withServer(json(200, { kind: 'Status' }), async (client, seen) => {
    assert.equal(await client.delete(resources.pod, pod, { uid: 'u' }), undefined);
    assert.deepEqual(JSON.parse(seen[0]?.body ?? ''), {
      propagationPolicy: 'Background',
      preconditions: { uid: 'u' },
    });
  });
});

for (const status of [404, 409]) {
  test(`a delete answered ${status} has nothing left to delete`, async () => {
    await withServer(json(status, { kind: 'Status', reason: 'x' }), async (client) => {
      assert.equal(await client.delete(resources.pod, pod, { uid: 'u' }), undefined);
    });
  });
}

test('a pending delete returns the object', async () => {
  const left = { kind: 'Pod', metadata: { name: 'p', deletionTimestamp: 'now' } };
  await withServer(json(200, left), async (client) => {
    assert.deepEqual(await client.delete(resources.pod, pod, { uid: 'u' }), left);
  });
});

test('a missing object is undefined; any other refusal throws with its message', async () => {
  await withServer(json(404, { reason: 'NotFound' }), async (client) => {
    assert.equal(await client.get(resources.pod, pod), undefined);
  });
  const refusal = { reason: 'Forbidden', message: 'pods is forbidden' };
  await withServer(json(403, refusal), async (client) => {
    await assert.rejects(client.get(resources.pod, pod), (error) => {
      assert.ok(error instanceof KubernetesError);
      assert.deepEqual([error.status, error.reason], [403, 'Forbidden']);
      assert.equal(error.message, 'pods is forbidden');
      return true;
    });
  });
});

const short = { callMs: 50, watchSilenceMs: 50, watchMs: 50 };
const watchAll = async (client: KubernetesClient): Promise<void> => {
  const signal = new AbortController().signal;
  for await (const _event of client.watch(resources.pod, '', '', '5', signal));
};

for (const [what, answer] of [
  ['accepts a request and says nothing', () => {}],
  ['begins an answer and does not end it', (_request, response) => response.write('{"a":')],
] as readonly [string, Answer][]) {
  test(`a server that ${what} is given up`, async () => {
    await withServer(
      answer,
      async (client) => {
        await assert.rejects(client.get(resources.pod, pod));
        await assert.rejects(client.list(resources.pod, '', ''));
        await assert.rejects(client.apply(resources.pod, { metadata: pod }));
        await assert.rejects(watchAll(client));
      },
      short,
    );
  });
}

test('only what placement reads of a node is kept', async () => {
  const metadata = { name: 'a', uid: 'u', resourceVersion: '3', labels: { zone: 'x' } };
  const conditions = [{ type: 'Ready', status: 'True' }];
  const answer: Answer = ({ line }, response) => {
    const item = {
      metadata: { ...metadata, annotations: {} },
      status: { images: ['large'], conditions },
    };
    const text = line.includes('watch=true') ? { type: 'ADDED', object: item } : { items: [item] };
    response.end(`${JSON.stringify(text)}\n`);
  };
  await withServer(answer, async (client) => {
    const node = { apiVersion: 'v1', kind: 'Node', metadata, spec: {}, status: { conditions } };
    const found: object[] = [...(await client.list(resources.node, '', '')).items];
    const signal = new AbortController().signal;
    for await (const { object } of client.watch(resources.node, '', '', '3', signal))
      found.push(object);
    assert.deepEqual(JSON.parse(JSON.stringify(found)), [node, node]);
  });
});

test('a name that is not valid is refused before any request is sent', async () => {
  await withServer(json(200, {}), async (client, seen) => {
    for (const text of ['../../b/secrets/db', '..', '%2e%2e', 'a?watch=1', 'a#', 'a\\b', 'a\n']) {
      for (const name of [
        { namespace: 'a', name: text },
        { namespace: text, name: 'db' },
      ]) {
        await assert.rejects(client.get(resources.secret, name), /is not a valid name/);
      }
    }
    assert.deepEqual(seen, []);
  });
});
