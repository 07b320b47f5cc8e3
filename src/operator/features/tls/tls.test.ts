import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CertificateWorld } from '../../../../test/support/operator/certificate-model.ts';
import {
  addressOf,
  clusterOf,
  hashOf,
  type MemberOptions,
} from '../../../../test/support/operator/operator-fixtures.ts';
import {
  formed,
  type Row,
  run,
  testRows,
} from '../../../../test/support/operator/reconcile-rows.ts';
import type { TlsStage } from '../../api/cluster/tls.ts';
import { conditionIn } from '../../api/conditions.ts';
import { type MemberTls, securedUrl } from '../../core/member-plan.ts';
import type { ObservedTls } from '../../core/observed/tls.ts';
import { secretNames } from './secret-names.ts';

/** Tests for switching TLS on and off. */

const plain = clusterOf({ size: 3 }, formed);
const secured = clusterOf({ size: 3, tls: {} }, formed);
const image = 'registry.example/etcd-ts:v0.9.0';

const made = new CertificateWorld(secured);
while (made.pass() !== '');
const tls: ObservedTls = { secrets: [...made.secrets.values()], managed: undefined };

/** Three members at the given stage, with https or http peer URLs. */
function members(
  stage: TlsStage,
  isKnownSecured: boolean,
  more: Readonly<Record<string, MemberOptions>> = {},
): Readonly<Record<string, MemberOptions>> {
  return Object.fromEntries(
    ['main-0', 'main-1', 'main-2'].map((name) => [
      name,
      { ...memberAt(name, stage, isKnownSecured), ...more[name] },
    ]),
  );
}

function memberAt(name: string, stage: TlsStage, isKnownSecured: boolean): MemberOptions {
  const now: MemberTls | undefined =
    stage === 'plain' ? undefined : { peer: stage, client: stage, clientCertAuth: false };
  const templateHash = hashOf(secured, { image, tls: now });
  const { peerUrl } = addressOf(secured, name);
  return {
    listed: { peerUrls: [isKnownSecured ? securedUrl(peerUrl) : peerUrl] },
    workload: { templateHash, tls: now },
    pod: { templateHash },
  };
}

const starting: MemberOptions = {
  ...memberAt('main-2', 'both', false),
  pod: { templateHash: 'old' },
};

const noQuorum = { isConfirmed: false, leader: 0n } as const;
const advice =
  'its data lists https peer URLs, but the members have no certificates: set ' +
  'spec.tls.peer.enabled to true; it can be false again once the cluster runs';

const ca = { name: 'ca' };

const rows: readonly Row[] = [
  [
    'certificates come before anything changes',
    secured,
    members('plain', false),
    'write-secret main-peer-ca, write-secret main-client-ca',
    { tls: { secrets: [], managed: undefined } },
  ],
  [
    'a new cluster waits for a Secret that is missing, and does not begin in plain',
    clusterOf({ tls: { peer: { provider: 'secret', secret: { name: 'mine' } } } }),
    {},
    'fail: Secret mine: there is no such Secret',
    { tls: { secrets: [], managed: undefined } },
  ],
  [
    'a new cluster asks cert-manager before it begins',
    clusterOf({ tls: { peer: { provider: 'cert-manager.io', certManager: { issuerRef: ca } } } }),
    {},
    'apply-object Certificate main-peer-tls',
    { tls: { secrets: [], managed: [] } },
  ],
  [
    'a running cluster is unaffected by a missing Secret',
    clusterOf({ tls: { peer: { provider: 'secret', secret: { name: 'mine' } } } }, formed),
    members('plain', false),
    'nothing',
    { tls: { secrets: [], managed: undefined } },
  ],
  [
    'members whose workloads were deleted come back with the certificates that there are',
    clusterOf({ size: 1, tls: { peer: { provider: 'secret', secret: { name: 'mine' } } } }, formed),
    { 'main-0': { workload: false, pod: false } },
    'ensure-member main-0',
    { tls, isConfirmed: false, leader: 0n },
  ],
  [
    'to be secured, members take both kinds of connections first, followers before the leader',
    secured,
    members('plain', false),
    'ensure-member main-2',
    { tls },
  ],
  [
    'URLs do not change while one member takes plain connections only',
    secured,
    members('both', false, { 'main-2': starting }),
    'wait: new peer URLs wait for main-2: waits for its restart',
    { tls },
  ],
  [
    'when all take both, members get new URLs one by one',
    secured,
    members('both', false),
    'update-member main-0',
    { tls },
  ],
  [
    'when all have new URLs, plain connections end, one member at a time',
    secured,
    members('both', true),
    'ensure-member main-2',
    { tls },
  ],
  [
    'a change that is nearly through goes on while a member does not tell the URLs',
    secured,
    members('both', true, {
      'main-1': { ...memberAt('main-1', 'both', true), report: { isLoginRefused: true } },
      'main-2': memberAt('main-2', 'tls', true),
    }),
    'ensure-member main-1',
    { tls },
  ],
  [
    'members that run in plain on data of a secured cluster wait for a manifest with TLS',
    plain,
    members('plain', true),
    `wait: no quorum of members answers; ${advice}`,
    noQuorum,
  ],
  [
    'cut-off members get their certificates without waiting for a quorum',
    secured,
    members('plain', true),
    'ensure-member main-0',
    { ...noQuorum, tls },
  ],
  [
    'the last cut-off member is updated too',
    secured,
    members('tls', true, { 'main-2': memberAt('main-2', 'plain', true) }),
    'ensure-member main-2',
    { ...noQuorum, tls },
  ],
  [
    'an http peer URL in a secured cluster is corrected without opening a port',
    secured,
    members('tls', true, { 'main-2': memberAt('main-2', 'tls', false) }),
    'update-member main-2',
    { tls },
  ],
  ['a secured cluster is left alone', secured, members('tls', true), 'nothing', { tls }],
  [
    'a member that joins a secured cluster is known by a secured URL',
    clusterOf({ size: 4, tls: {} }, formed),
    members('tls', true),
    'add-learner main-3',
    { tls },
  ],
  [
    'to be plain again, members take both first',
    plain,
    members('tls', true),
    'ensure-member main-2',
    { tls },
  ],
  [
    'peer URLs return to http once all members accept both',
    plain,
    members('both', true),
    'update-member main-0',
    { tls },
  ],
  [
    'members stop accepting TLS once all peer URLs are http',
    plain,
    members('both', false),
    'ensure-member main-2',
    { tls },
  ],
];

testRows(rows);

test('a change of TLS keeps the image, whatever its tag', () => {
  const running = 'registry.example/etcd-ts:stable';
  const seen = Object.entries(members('plain', false)).map(([name, options]) => [
    name,
    { ...options, workload: { ...options.workload, image: running } },
  ]);
  const [action] = run(secured, Object.fromEntries(seen), { tls }).actions;
  assert.ok(action?.kind === 'ensure-member');
  assert.deepEqual([action.member.image, action.member.tls?.peer], [running, 'both']);
});

const returns = [
  ['before TLS is switched off', plain, 'tls', true],
  ['while TLS is switched off', plain, 'both', true],
  ['from a secured cluster', secured, 'tls', true],
] as const;

for (const [when, cluster, stage, isKnownSecured] of returns) {
  test(`workloads that are all deleted ${when} return at the stage that they had`, () => {
    const { status } = run(cluster, members(stage, isKnownSecured), { tls });
    const deleted = { 'main-0': { workload: false, pod: false, report: false } } as const;
    const secrets = tls.secrets.filter(({ name }) => secretNames(cluster, true).includes(name));
    const seen = { ...noQuorum, tls: { ...tls, secrets } };
    const [action] = run({ ...cluster, status }, deleted, seen).actions;
    assert.ok(action?.kind === 'ensure-member');
    assert.deepEqual(action.member.tls, { peer: stage, client: stage, clientCertAuth: false });
  });
}

test('a failed read of a Secret starts no plain member on secured data', () => {
  const { status } = run(plain, members('tls', true), { tls });
  const deleted = { 'main-0': { workload: false, pod: false, report: false } } as const;
  const refusal = { reason: 'SecretUnreadable', message: 'no answer' } as const;
  const secrets = tls.secrets.map((one) => ({ ...one, refusal }));
  const seen = { ...noQuorum, tls: { ...tls, secrets } };
  const [action] = run({ ...plain, status }, deleted, seen).actions;
  assert.ok(action?.kind === 'ensure-member');
  assert.equal(action.member.tls?.peer, 'tls');
});

const withoutWorkload = { workload: false, pod: false, report: false } as const;
const olderCopy = (name: string): MemberOptions => ({
  ...memberAt(name, 'plain', true),
  pod: { tls: { peer: 'tls', client: 'tls', clientCertAuth: false } },
});
const evidence = [
  ['no record of a stage', { 'main-0': withoutWorkload }, noQuorum, 'tls'],
  [
    'an older copy of a workload',
    members('tls', true, { 'main-2': olderCopy('main-2') }),
    {},
    'tls',
  ],
  ['an older copy of the only workload', { 'main-0': olderCopy('main-0') }, {}, 'tls'],
  ['http peer URLs that keep the members apart', members('tls', false), noQuorum, 'both'],
] as const;

for (const [what, seen, more, peer] of evidence) {
  test(`with ${what}, the client port is TLS only and the peer port is ${peer}`, () => {
    const { stages } = run(secured, seen, { ...more, tls }).state.tls;
    assert.deepEqual(stages, { peer, client: 'tls', clientCertAuth: false });
  });
}

test('closed peer ports that keep the members apart all open, also if the spec has no TLS', () => {
  const seen = members('tls', false, { 'main-0': memberAt('main-0', 'both', false) });
  const { state } = run(plain, seen, { ...noQuorum, tls });
  assert.equal(state.tls.stages?.peer, 'both');
  assert.deepEqual(state.tls.cutOff, ['main-1', 'main-2']);
});

for (const [claim, recorded, first, expected] of [
  ['a peer port that has not closed yet stays open', 'both', 'both', 'both'],
  ['an older copy of a workload opens no peer port', 'tls', 'both', 'tls'],
  ['the status alone opens no peer port', 'both', 'tls', 'tls'],
] as const) {
  test(`while no member answers, ${claim}`, () => {
    const { status } = run(secured, members(recorded, recorded === 'tls'), { tls });
    const seen = members('tls', false, { 'main-0': memberAt('main-0', first, false) });
    const silent = Object.entries(seen).map(([name, one]) => [name, { ...one, report: false }]);
    const { state } = run({ ...secured, status }, Object.fromEntries(silent), { ...noQuorum, tls });
    assert.equal(state.tls.stages?.peer, expected);
  });
}

for (const [claim, third, expected] of [
  ['one of three members opens no peer port', { report: false }, 'tls'],
  ['one of two that still have a volume does', { ...withoutWorkload, volume: false }, 'both'],
] as const) {
  test(`with its http URLs, ${claim}`, () => {
    const second = { ...memberAt('main-1', 'tls', false), report: false } as const;
    const seen = members('tls', false, { 'main-1': second, 'main-2': third });
    assert.equal(run(secured, seen, { ...noQuorum, tls }).state.tls.stages?.peer, expected);
  });
}

test('a closed peer port cuts off only a member that is listed with an http URL', () => {
  const seen = members('tls', true, { 'main-2': memberAt('main-2', 'tls', false) });
  assert.deepEqual(run(secured, seen, { ...noQuorum, tls }).state.tls.cutOff, ['main-2']);
});

const held = { size: 3, tls: { client: { allowPlaintext: true } } };
const clientOnly = { size: 3, tls: { client: {} } };

/**
 * A pass over members whose client ports are at these stages. `old` has yet to restart to both, and
 * `leftover` is a plain pod whose workload is gone.
 */
function withClientPorts(spec: object, scheme: string, ports: string, running = image) {
  const endpoints = { client: `${scheme}://main.db.svc:2379`, members: [] };
  const cluster = clusterOf(spec, { status: { ...formed.status, endpoints } });
  const seen = ports.split(' ').map((port, at): [string, MemberOptions] => {
    if (port === 'leftover') return [`main-${at}`, { workload: false }];
    const client = port === 'old' ? 'both' : (port as TlsStage);
    const now =
      port === 'plain' ? undefined : ({ peer: 'plain', client, clientCertAuth: false } as const);
    const templateHash = hashOf(cluster, { image: running, tls: now });
    const pod = { templateHash: port === 'old' ? port : templateHash };
    return [`main-${at}`, { workload: { templateHash, tls: now, image: running }, pod }];
  });
  return run(cluster, Object.fromEntries(seen), { tls });
}

const clientPorts = [
  ['held', held, 'http', 'plain plain plain', 'both http Changing'],
  ['held', held, 'http', 'plain both both', 'both http Changing'],
  ['held', held, 'http', 'old both both', 'both http Changing'],
  ['held', held, 'http', 'leftover both both', 'both http Changing'],
  ['held', held, 'http', 'both both both', 'both https Changing'],
  ['held', held, 'https', 'both both both', 'both https PlaintextAllowed'],
  ['held', held, 'https', 'old both both', 'both https Changing'],
  ['held', held, 'https', 'tls tls tls', 'both https Changing'],
  ['enabled', clientOnly, 'http', 'old both both', 'both http Changing'],
  ['enabled', clientOnly, 'http', 'leftover both tls', 'tls http Changing'],
  ['enabled', clientOnly, 'http', 'both both both', 'tls https Changing'],
  ['enabled', clientOnly, 'https', 'tls tls both', 'tls https Changing'],
  ['disabled', { size: 3 }, 'https', 'tls both both', 'both https Changing'],
  ['disabled', { size: 3 }, 'https', 'old both both', 'both https Changing'],
  ['disabled', { size: 3 }, 'https', 'both both both', 'plain http undefined'],
] as const;

for (const [what, spec, scheme, ports, next] of clientPorts) {
  test(`client TLS is ${what}, clients have ${scheme} and the ports are ${ports}: ${next}`, () => {
    const { state, status } = withClientPorts(spec, scheme, ports);
    const [named] = status.endpoints.client.split(':');
    const reason = conditionIn(status, 'TLSReady')?.reason;
    assert.equal(`${state.tls.stages?.client ?? 'plain'} ${named} ${reason}`, next);
  });
}

test('with allowPlaintext the cluster is Ready and warns, and a new operator restarts nothing', () => {
  const older = 'registry.example/etcd-ts:v0.0.9';
  const { outcome, status } = withClientPorts(held, 'https', 'both both both', older);
  assert.deepEqual([outcome.then, conditionIn(status, 'Ready')?.status], ['continue', 'True']);
  assert.match(status.warnings.join(), /allowPlaintext lets anyone connect/);
});
