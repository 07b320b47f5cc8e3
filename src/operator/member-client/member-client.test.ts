import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import {
  Server,
  ServerCredentials,
  type ServerWritableStream,
  type sendUnaryData,
  type UntypedHandleCall,
} from '@grpc/grpc-js';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  encodeMemberListResponse,
  encodeStatusResponse,
} from '../../proto/generated/etcdserverpb.ts';
import { encodeObserveResponse } from '../../proto/generated/etcdtspb.ts';
import { MemberClient } from './member-client.ts';
import type { ExpectedMember } from './member-identity.ts';
import { observeMembers } from './observe-members.ts';

type Etcd = {
  readonly clusterId: bigint;
  /** Undefined if the member list requires authentication. */
  readonly peerUrl: string | undefined;
};

/** Starts a fake etcd that reports its identity and records every mutating call. */
async function startEtcd(t: TestContext, { clusterId, peerUrl }: Etcd) {
  const changes: string[] = [];
  const header = { clusterId, memberId: 1n };
  const server = new Server();
  const same = (bytes: Buffer): Buffer => bytes;
  const unary = (path: string, reply: () => Uint8Array | undefined): void => {
    const answer = (_call: unknown, done: sendUnaryData<Buffer>): void => {
      const bytes = reply();
      if (bytes === undefined) done({ code: 3, details: 'etcdserver: user name is empty' });
      else done(null, Buffer.from(bytes));
    };
    server.register(path, answer as UntypedHandleCall, same, same, 'unary');
  };
  const members = [{ ID: 1n, name: 'x', peerURLs: [peerUrl ?? ''] }];
  const list = (): Uint8Array => encodeMemberListResponse({ header, members });
  unary('/etcdserverpb.Cluster/MemberList', peerUrl === undefined ? () => undefined : list);
  unary('/etcdserverpb.Maintenance/Status', () => encodeStatusResponse({ header, leader: 1n }));
  for (const path of changing) {
    unary(path, () => {
      changes.push(path.slice(path.lastIndexOf('/') + 1));
      return new Uint8Array(0);
    });
  }
  const observe = (call: ServerWritableStream<Buffer, Buffer>): void => {
    call.write(Buffer.from(encodeObserveResponse({ header, leaderId: 1n, term: 9 })));
    call.end();
  };
  const stream = observe as UntypedHandleCall;
  server.register('/etcdts.v1.Failover/Observe', stream, same, same, 'serverStream');
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  t.after(() => server.forceShutdown());
  const connect = (expected?: ExpectedMember): MemberClient => {
    const client = new MemberClient(`http://127.0.0.1:${port}`, () => expected);
    t.after(() => client.close());
    return client;
  };
  return { changes, connect };
}

const changing = [
  '/etcdserverpb.Cluster/MemberAdd',
  '/etcdserverpb.Cluster/MemberPromote',
  '/etcdserverpb.Cluster/MemberRemove',
  '/etcdserverpb.Maintenance/MoveLeader',
  '/etcdts.v1.Failover/ForgetLeader',
];

async function changeAll(client: MemberClient): Promise<readonly string[]> {
  const calls = [
    client.change(methods.Cluster.MemberAdd, { peerURLs: ['http://new:2380'], isLearner: true }),
    client.change(methods.Cluster.MemberPromote, { ID: 2n }),
    client.change(methods.Cluster.MemberRemove, { ID: 2n }),
    client.change(methods.Maintenance.MoveLeader, { targetID: 2n }),
    client.change(methods.Failover.ForgetLeader, { leaderId: 1n, term: 9, campaign: true }),
  ];
  const settled = await Promise.allSettled(calls);
  return settled.map((one) => (one.status === 'fulfilled' ? 'done' : String(one.reason)));
}

const url = 'http://ours:2380';
const foreign = 'http://theirs:2380';

type Row = readonly [what: string, answers: Etcd, expected: ExpectedMember | undefined, RegExp];

const foreignObjects: readonly Row[] = [
  [
    'an etcd of another cluster',
    { clusterId: 0xbadn, peerUrl: url },
    { peerUrl: url, clusterId: 0xc1n },
    /a foreign etcd \(cluster bad\) answers at its address; ours is cluster c1/,
  ],
  [
    'an etcd without our peer URL, before our cluster has an id',
    { clusterId: 0xbadn, peerUrl: foreign },
    { peerUrl: url, clusterId: undefined },
    /\(cluster bad\) answers at its address; it has no member http:\/\/ours:2380/,
  ],
  [
    'an etcd that shows nothing, before our cluster has an id',
    { clusterId: 0xbadn, peerUrl: undefined },
    { peerUrl: url, clusterId: undefined },
    /cannot be verified as ours/,
  ],
  [
    'any etcd, if the client expects no member',
    { clusterId: 0xc1n, peerUrl: url },
    undefined,
    /no member is expected/,
  ],
];

for (const [what, answers, expected, words] of foreignObjects) {
  test(`nothing is changed in ${what}`, async (t) => {
    const { changes, connect } = await startEtcd(t, answers);
    for (const outcome of await changeAll(connect(expected))) assert.match(outcome, words);
    assert.deepEqual(changes, []);
  });
}

test('our own member is changed even if its member list requires a login', async (t) => {
  for (const peerUrl of [url, undefined]) {
    const { changes, connect } = await startEtcd(t, { clusterId: 0xc1n, peerUrl });
    const client = connect({ peerUrl: url, clusterId: 0xc1n });
    assert.deepEqual(new Set(await changeAll(client)), new Set(['done']));
    assert.equal(changes.length, changing.length);
  }
});

test('reports from a foreign etcd are ignored', async (t) => {
  const { connect } = await startEtcd(t, { clusterId: 0xbadn, peerUrl: foreign });
  const client = connect({ peerUrl: url, clusterId: 0xc1n });
  const [view] = await observeMembers([{ memberName: 'm', client }]);
  assert.equal(view?.kind, 'foreign');
  const heard: unknown[] = [];
  await new Promise((resolve) => client.observe((report) => heard.push(report), resolve));
  assert.deepEqual(heard, []);
});

test('a member of ours is observed', async (t) => {
  const { connect } = await startEtcd(t, { clusterId: 0xc1n, peerUrl: url });
  const client = connect({ peerUrl: url, clusterId: undefined });
  const [view] = await observeMembers([{ memberName: 'm', client }]);
  assert.equal(view?.kind, 'reported');
  const heard: unknown[] = [];
  await new Promise((resolve) => client.observe((report) => heard.push(report), resolve));
  assert.equal(heard.length, 1);
});

test('a huge answer is refused before it is decoded', async (t) => {
  const etcd = await startEtcd(t, { clusterId: 1n, peerUrl: 'x'.repeat(100_000) });
  await assert.rejects(etcd.connect().memberList(false), /more than 65536 bytes/);
});

test('an error in handling a report ends the stream, not the process', async (t) => {
  const etcd = await startEtcd(t, { clusterId: 1n, peerUrl: 'x' });
  const ended = await new Promise<Error>((resolve) => {
    etcd.connect().observe(() => assert.fail('unreadable'), resolve);
  });
  assert.equal(ended.message, 'unreadable');
});
