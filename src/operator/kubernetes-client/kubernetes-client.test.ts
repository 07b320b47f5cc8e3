import assert from 'node:assert/strict';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { KubeConfig, type KubernetesObject } from '@kubernetes/client-node';
import {
  KubernetesClient,
  KubernetesError,
  type KubernetesTimes,
  OwnerRefusedError,
  type WatchEvent,
} from './kubernetes-client.ts';
import { inNamespace } from './namespaced-client.ts';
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
      },
      short,
    );
  });
}

test('a watch without an answer fails, and one without bookmarks just ends', async () => {
  await withServer(
    () => {},
    (client) => assert.rejects(watchAll(client)),
    short,
  );
  await withServer((_, response) => response.flushHeaders(), watchAll, {
    ...short,
    callMs: 60_000,
  });
});

/** Serves objects with annotations of these sizes, in pages. */
function paged(sizes: readonly number[]): Answer {
  return ({ line }, response) => {
    const query = new URLSearchParams(line.split('?')[1]);
    const from = Number(query.get('continue'));
    const end = from + Number(query.get('limit'));
    const items = sizes.slice(from, end).map((size, at) => ({
      metadata: { name: `${from + at}`, annotations: { a: 'x'.repeat(size) } },
    }));
    response.end(
      JSON.stringify({ items, metadata: { continue: end < sizes.length ? `${end}` : '' } }),
    );
  };
}

const limitsOf = (seen: readonly Seen[]) =>
  seen.map(({ line }) => /limit=(\d+)/.exec(line)?.[1]).join();

test('pages shrink for large objects and grow again, and no object is lost', async () => {
  const sizes = [1_500_000, 3_000_000, ...Array<number>(15).fill(1)];
  await withServer(paged(sizes), async (client, seen) => {
    const { items } = await client.list(resources.pod, '', '');
    assert.deepEqual(
      items.map(({ metadata }) => Number(metadata?.name)),
      [...sizes.keys()],
    );
    assert.equal(limitsOf(seen), '100,10,1,1,1,2,4,8');
  });
});

test('a list of a pass fails beyond its bound', async () => {
  await withServer(paged(Array<number>(500).fill(20_000)), (client) =>
    assert.rejects(inNamespace(client, 'n').list(resources.pod, 'n', ''), /more than 8 MiB/),
  );
});

test('a trimmed object is neither given to a pass nor written back', async () => {
  const object = { metadata: pod, spec: { containers: Array<object>(30_000).fill({}) } };
  await withServer(json(200, { ...object, items: [object] }), async (client, seen) => {
    const cause = /has more than 10000 values/;
    await assert.rejects(inNamespace(client, 'n').get(resources.pod, pod), cause);
    await assert.rejects(inNamespace(client, 'n').list(resources.pod, 'n', ''), cause);
    const copy = { ...(await client.get(resources.pod, pod)) };
    for (const verb of ['apply', 'create', 'replace'] as const)
      await assert.rejects(client[verb](resources.pod, copy), cause);
    assert.equal(seen.length, 3);
  });
});

test('a throttled list repeats only the refused page', async () => {
  let requests = 0;
  const answer: Answer = (request, response) => {
    requests += 1;
    if (requests % 2 === 0) response.writeHead(429, { 'retry-after': '0' }).end('busy');
    else paged(Array<number>(300).fill(1))(request, response);
  };
  await withServer(answer, async (client) => {
    assert.equal((await client.list(resources.pod, '', '')).items.length, 300);
    assert.equal(requests, 5);
  });
});

test('a read is repeated ten times, unless the wait is too long, and a write never', async () => {
  for (const [seconds, reads] of [
    [0, 11],
    [3_600, 1],
  ] as const) {
    const busy: Answer = (_, response) =>
      response.writeHead(503, { 'retry-after': `${seconds}` }).end();
    await withServer(busy, async (client, seen) => {
      await assert.rejects(client.get(resources.pod, pod), { retryAfterMs: seconds * 1_000 });
      await assert.rejects(client.apply(resources.pod, { metadata: pod }), { status: 503 });
      assert.equal(seen.length, reads + 1);
    });
  }
});

test('requests name the program and its version', async () => {
  const echo: Answer = (_, response) => response.end(response.req.headers['user-agent']);
  await withServer(echo, async (client) => {
    assert.match(await client.log(pod, {}), /^etcd-ts-operator\/v\d+\.\d+\.\S+ \(\w+\/\w+\)$/);
  });
});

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

for (const [cause, refused, kind] of [
  ['its owner', '"blockOwnerDeletion":true', OwnerRefusedError],
  ['a quota', '"name":"p"', KubernetesError],
] as const) {
  test(`a dry run shows that an apply is refused for ${cause}`, async () => {
    const owner = { apiVersion: 'v1', kind: 'K', name: 'o', uid: '1', blockOwnerDeletion: true };
    const answer: Answer = (request, response) =>
      json(request.body.includes(refused) ? 403 : 200, { message: 'no' })(request, response);
    await withServer(answer, async (client, seen) => {
      const applied = client.apply(resources.pod, {
        metadata: { ...pod, ownerReferences: [owner] },
      });
      await assert.rejects(applied, { constructor: kind, status: 403, message: 'no' });
      assert.deepEqual(
        seen.map(({ line }) => line.endsWith('dryRun=All')),
        [false, true],
      );
    });
  });
}
