import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1NetworkPolicy } from '@kubernetes/client-node';
import {
  certificates,
  type OldInstallation,
  type OldOptions,
  oldInstallation,
  oldKinds,
  oldPassword,
} from '../../../../test/support/operator/old-installations.ts';
import { clusterOf, planOf } from '../../../../test/support/operator/operator-fixtures.ts';
import type { Phase, TakeoverStatus } from '../../api/cluster/takeover.ts';
import { memberPodTemplate } from '../../resources/member-pod.ts';
import { inheritedSpecOf, takeoverOf, withInheritedSpec } from './inherited-spec.ts';
import { replicasAnnotation } from './names.ts';
import { withSavedRecord } from './safeguards.ts';
import { survey } from './survey.ts';
import { whatNext } from './what-next.ts';

type Edit = (old: OldInstallation, policies: V1NetworkPolicy[], spec: object) => unknown;

function surveyOf(kind: OldOptions['kind'], edit: Edit = () => {}) {
  const old = oldInstallation({ kind, replicas: 3, namespace: 'db', image: 'old' });
  const [policies, spec] = [[], { bootstrap: { adopt: { statefulSetRef: { name: 'old' } } } }];
  edit(old, policies, spec);
  return survey(clusterOf(spec), {
    ...old,
    policies,
    pods: [old.statefulSet.spec?.template ?? {}],
    secrets: new Map(Object.entries(old.secrets)),
    configMaps: new Map(Object.entries(old.configMaps)),
  });
}

function carried(kind: OldOptions['kind'], phase: Phase, spec = {}) {
  const takeover = { phase, source: surveyOf(kind).source } as TakeoverStatus;
  return withInheritedSpec(clusterOf(spec, { status: { takeover } }));
}

for (const kind of oldKinds) {
  test(`${kind} has no obstacle, and its plan holds no secret`, () => {
    const found = surveyOf(kind);
    assert.deepEqual(found.obstacles, []);
    assert.ok(found.source?.options.includes('--quota-backend-bytes=600000000'));
    assert.doesNotMatch(JSON.stringify(found), new RegExp(`${oldPassword}|PRIVATE KEY`));
  });
}

const variable =
  (name: string, value: string): Edit =>
  ({ container }) =>
    container.env?.push({ name, value });

test('a plan shows no value of a variable that is not passed on to the members', () => {
  const names = ['DISCOVERY_PASSWORD', 'DISCOVERY_TOKEN', 'DISCOVERY_USER', 'OWN'];
  const found = surveyOf('official', (...all) => {
    for (const name of names) variable(`ETCD_${name}`, 'hunter2')(...all);
  });
  assert.equal(found.dropped.filter((line) => /discovery|own/.test(line)).length, 4);
  assert.doesNotMatch(JSON.stringify(found), /hunter2/);
});

const inSet =
  (part: 'spec' | 'metadata', fields: object): Edit =>
  ({ statefulSet }) =>
    Object.assign(statefulSet[part] ?? {}, fields);
const inSpec =
  (fields: object): Edit =>
  (_, __, spec) =>
    Object.assign(spec, fields);
const policy =
  (rule: object): Edit =>
  (_, policies) =>
    policies.push({
      metadata: { name: 'p' },
      spec: { podSelector: {}, policyTypes: ['Ingress'], ingress: [rule] },
    });
const owner = {
  apiVersion: 'operator.etcd.io/v1alpha1',
  kind: 'EtcdCluster',
  name: 'old',
  controller: true,
};

const obstacles: readonly (readonly [OldOptions['kind'], Edit, RegExp])[] = [
  ['preStop', variable('ETCD_DISASTER_RECOVERY', 'yes'), /disasterRecovery.enabled=false/],
  ['preStop', variable('ETCD_ENABLE_V2', 'true'), /no v2 API/],
  ['preStop', variable('ETCD_CFG_NAME', 'x'), /configuration file/],
  ['preStop', variable('ETCD_DATA_DIR', '/volume2'), /not on a volumeClaimTemplate/],
  [
    'preStop',
    variable('ETCD_LISTEN_PEER_URLS', 'https://0.0.0.0:2380'),
    /the peer port has no shared certificate/,
  ],
  ['preStop', variable('ETCD_LISTEN_CLIENT_URLS', 'http://0.0.0.0:23790'), /port 2379 only/],
  ['preStop', ({ secrets }) => delete secrets['old-keys'], /token key .* is not in a Secret/],
  [
    'preStop',
    ({ secrets }) => Object.assign(secrets, { 'main-root': { password: 'x' } }),
    /main-root exists with another/,
  ],
  ['kamaji', ({ secrets }) => delete secrets['old-keys']?.['ca.key'], /set spec.tls.peer/],
  [
    'kamaji',
    ({ container }) => container.command?.push('--client-crl-file', '/keys/crl'),
    /client-crl-file cannot/,
  ],
  ['official', ({ container }) => container.command?.unshift('sh', '-c'), /the pods run sh/],
  [
    'official',
    inSet('metadata', { ownerReferences: [owner] }),
    /EtcdCluster old controls .* delete that owner with --cascade=orphan/,
  ],
  ['official', inSet('metadata', { finalizers: ['etcd-ts.dev/takeover'] }), /another EtcdCluster/],
  [
    'official',
    inSet('spec', { persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' } }),
    /would delete the old volumes/,
  ],
  [
    'official',
    inSet('spec', { selector: { matchLabels: { 'app.kubernetes.io/instance': 'main' } } }),
    /labels of the old ones/,
  ],
  ['official', inSet('spec', { serviceName: 'none' }), /create the headless Service/],
  ['kamaji', inSpec({ tls: { client: {} } }), /spec.tls.client would sign with another CA/],
  [
    'kamaji',
    inSpec({ tls: { peer: { provider: 'secret', secret: { name: 'none' } } } }),
    /spec.tls.peer does not fit/,
  ],
  ['official', inSpec({ size: 1 }), /set spec.size to 3/],
  [
    'official',
    policy({ from: [{ podSelector: { matchLabels: { app: 'old' } } }] }),
    /NetworkPolicy p would separate/,
  ],
  ['official', policy({ ports: [{ port: 2379 }, { port: 2380 }] }), /^$/],
];

for (const [kind, edit, expected] of obstacles) {
  test(`the obstacles of a changed ${kind} match ${expected}`, () => {
    assert.match(surveyOf(kind, edit).obstacles.join('\n'), expected);
  });
}

const inPod =
  (fields: object): Edit =>
  ({ statefulSet }) =>
    Object.assign(statefulSet.spec?.template.spec ?? {}, fields);

const sandboxed = {
  runtimeClassName: 'gvisor',
  hostUsers: false,
  dnsPolicy: 'None',
  dnsConfig: { nameservers: ['192.0.2.53'] },
  schedulerName: 'packer',
  imagePullSecrets: [{ name: 'registry' }],
};

test('the new members keep the sandbox, resolver, scheduler and pull secrets of the old pods', () => {
  const { source = assert.fail(), carriedOver } = surveyOf('official', inPod(sandboxed));
  const takeover = { phase: 'Joining', source } as TakeoverStatus;
  const fromRecord = withInheritedSpec(clusterOf({}, { status: { takeover } }));
  const fromManifest = clusterOf(inheritedSpecOf(clusterOf({}), source));
  for (const cluster of [fromRecord, fromManifest]) {
    const { spec } = memberPodTemplate(cluster, planOf(cluster, 'main-0', []));
    assert.partialDeepStrictEqual(spec, sandboxed);
  }
  for (const field of Object.keys(sandboxed)) assert.match(carriedOver.join(), new RegExp(field));
});

test('a setting that the manifest replaces is listed as dropped', () => {
  const own = inSpec({ podTemplate: { spec: { runtimeClassName: '' } } });
  const { dropped } = surveyOf('official', (...all) => [inPod(sandboxed)(...all), own(...all)]);
  assert.ok(dropped.includes('runtimeClassName: "gvisor", which spec.podTemplate replaces'));
});

test('the defaults of the API server do not change the plan', () => {
  const defaults = { dnsPolicy: 'ClusterFirst', schedulerName: 'default-scheduler', affinity: {} };
  assert.deepEqual(surveyOf('official', inPod(defaults)), surveyOf('official'));
});

test('every other field is listed as dropped, even an unknown one, and without its value', () => {
  const pod = {
    hostAliases: [{ ip: '192.0.2.1' }],
    serviceAccountName: 'etcd',
    initContainers: [{ name: 'prepare' }],
    terminationGracePeriodSeconds: 600,
    nextYearsPodField: false,
  };
  const main = { livenessProbe: { exec: { command: ['hunter2'] } }, nextYearsContainerField: 0 };
  const affinity = { podAffinity: { a: 1 }, podAntiAffinity: { a: 1 } };
  const { dropped } = surveyOf('official', ({ container, statefulSet }) => {
    Object.assign(statefulSet.spec?.template.spec ?? {}, pod, { affinity });
    Object.assign(container, main);
    container.env?.push({ name: 'TOKEN', value: 'hunter2' });
    container.ports?.push({ containerPort: 9090, hostPort: 19_090 });
  });
  const words = new Set(dropped.join().split(/\W+/));
  const expected = [...Object.keys({ ...pod, ...main, ...affinity }), 'TOKEN', '9090', '19090'];
  assert.deepEqual(
    expected.filter((word) => !words.has(word)),
    [],
  );
  assert.equal(words.has('hunter2'), false);
});

const oldPods = {
  podSelector: {
    matchLabels: { 'app.kubernetes.io/name': 'etcd', 'app.kubernetes.io/instance': 'old' },
  },
};
const newPods = {
  podSelector: { matchExpressions: [{ key: 'etcd-ts.dev/cluster', operator: 'Exists' }] },
};
const shop = { podSelector: { matchLabels: { app: 'shop' } } };
const operator = { namespaceSelector: { matchLabels: { team: 'platform' } } };
const dns = { to: [{ namespaceSelector: {} }], ports: [{ port: 53, protocol: 'UDP' }] };
const toMembers = { to: [oldPods, newPods] };
const fromMembers = { from: [oldPods, newPods], ports: [{ port: 'peer' }] };
const fromClients = (...from: object[]) => ({ from, ports: [{ port: 2000, endPort: 2379 }] });
const rules = { ingress: [fromMembers, fromClients(shop, operator)], egress: [toMembers, dns] };
/** A closed namespace with just the rules that a takeover needs. */
const closedNamespace = {
  deny: { podSelector: {} },
  old: { ...oldPods, ...rules },
  new: { ...newPods, ...rules },
  shop: { ...shop, egress: [toMembers] },
};
const changedNew = (changed: object) => ({ new: { ...closedNamespace.new, ...changed } });

const policyRows: readonly (readonly [string, object, RegExp])[] = [
  ['all rules', {}, /^$/],
  ['empty lists, which allow all', changedNew({ ingress: [{ from: [], ports: [] }] }), /^$/],
  [
    'wider rules',
    changedNew({ ingress: [fromMembers, fromClients({ namespaceSelector: {} })] }),
    /^$/,
  ],
  [
    'rules for the old pods only',
    { new: newPods },
    /^NetworkPolicy deny .*cluster=main ingress.*\n.*cluster=main egress.*\n.*DNS\n.*operator.*$/,
  ],
  [
    'old pods that call only each other',
    { old: { ...closedNamespace.old, egress: [{ to: [oldPods] }, dns] } },
    /^.*allow the old pods egress.*$/,
  ],
  [
    'no rule among new pods',
    changedNew({ egress: [{ to: [oldPods] }, dns] }),
    /^.*main egress.*\nNetworkPolicy new lets its pods call only the old members.*$/,
  ],
  [
    'a rule for UDP only',
    changedNew({ egress: [{ ports: [{ protocol: 'UDP' }] }] }),
    /^.*would separate.*$/,
  ],
  ['no rule for DNS', changedNew({ egress: [toMembers] }), /^.*egress to DNS$/],
  [
    'no rule for the operator',
    changedNew({ ingress: [fromMembers, fromClients({ podSelector: {} })] }),
    /^.*keep the operator or clients.*"team":"platform".*$/,
  ],
  [
    'a client that may call only the old pods',
    { shop: { ...shop, egress: [{ to: [oldPods] }] } },
    /^NetworkPolicy shop lets its pods call only the old members.*$/,
  ],
];

for (const [name, changed, expected] of policyRows) {
  test(`the plan judges default-deny with ${name}`, () => {
    const found = surveyOf('official', (_, policies) => {
      for (const [key, spec] of Object.entries<object>({ ...closedNamespace, ...changed })) {
        const policyTypes = ['Ingress', 'Egress'];
        policies.push({ metadata: { name: key }, spec: { podSelector: {}, policyTypes, ...spec } });
      }
    });
    assert.match(found.obstacles.join('\n'), expected);
  });
}

test('a password is found in a file of a projected volume', () => {
  const { source } = surveyOf('official', ({ container, statefulSet, secrets }) => {
    secrets['a'] = { b: 'secret' };
    container.env?.push({ name: 'ETCD_ROOT_PASSWORD_FILE', value: '/keys/more/c' });
    container.volumeMounts?.push({ name: 'more', mountPath: '/keys/more/' });
    const sources = [{ secret: { name: 'a', items: [{ key: 'b', path: 'c' }] } }];
    statefulSet.spec?.template.spec?.volumes?.push({ name: 'more', projected: { sources } });
  });
  assert.deepEqual(source?.copies, { 'main-root': { password: { name: 'a', key: 'b' } } });
});

test('a cluster without a takeover is not touched', () => {
  const cluster = clusterOf({});
  assert.equal(withInheritedSpec(cluster), cluster);
});

test('what would separate old and new members waits, with a warning', () => {
  const spec = { tls: { client: {} }, auth: { enabled: true }, hibernate: true };
  const fields = (phase: Phase) =>
    Object.keys(spec).filter((field) => field in carried('preStop', phase, spec).spec);
  assert.deepEqual((['Retiring', 'Held', 'Finished'] as const).map(fields), [
    [],
    ['hibernate'],
    ['tls', 'auth', 'hibernate'],
  ]);
  assert.equal(carried('preStop', 'Retiring', spec).warnings.length, 3);
});

test('a saved record is not applied to a chart that was installed again', () => {
  const cluster = clusterOf({ bootstrap: { adopt: { statefulSetRef: { name: 'old' } } } });
  const recalled = (phase: Phase, metadata: object | undefined, hasVolumes: boolean, more = {}) => {
    const source = { name: 'old', uid: 'first', members: [{ id: 'a', peerUrl: '' }], ...more };
    const saved = { clusterID: 'c1', takeover: { phase, source } };
    const record = { data: { status: btoa(JSON.stringify(saved)) } };
    return takeoverOf(withSavedRecord(cluster, record, metadata && { metadata }, hasVolumes))
      ?.source?.uid;
  };
  const restored = { uid: 'restored', annotations: { [replicasAnnotation]: '0' } };
  assert.equal(recalled('Held', restored, true), 'restored');
  assert.equal(recalled('Finished', undefined, true), 'first');
  assert.equal(recalled('Held', { uid: 'fresh' }, true), undefined);
  assert.equal(recalled('Finished', undefined, false), undefined);
  assert.equal(recalled('Finished', restored, true), undefined);
  assert.equal(recalled('GivenBack', restored, true), undefined);
  for (const members of [{ length: 2e9 }, [], [{ id: 'xyz', peerUrl: '' }]])
    assert.equal(recalled('Held', restored, true, { members }), undefined);
});

test('members hold the version and accept the old peers only until the end', () => {
  const flags = (phase: Phase) => {
    const cluster = carried('kamaji', phase);
    const tls = { peer: 'tls', client: 'tls', clientCertAuth: true } as const;
    const { spec } = memberPodTemplate(cluster, { ...planOf(cluster, 'main-0', []), tls });
    return spec?.containers[0]?.args?.filter((one) => /hold|allowed/.test(one));
  };
  const own = '--peer-cert-allowed-hostname=any-member.main-peer.db.svc';
  assert.deepEqual(flags('Held'), [
    '--hold-cluster-version=true',
    `${own},old-0.old-headless.db.svc.cluster.local`,
  ]);
  assert.deepEqual(flags('Finished'), [own]);
});

test('no text of the old objects becomes part of a command', () => {
  const { source } = surveyOf('preStop');
  assert.ok(source);
  const name = 'x\n$(id)';
  const odd = {
    ...source,
    copies: { a: { b: { name, key: 'k' } } },
    services: [{ name, annotations: {}, spec: {} }],
    selector: { a: '$(id)' },
  };
  for (const release of [name, 'x,id', 'old'])
    assert.doesNotMatch(whatNext(clusterOf({}), 'Held', { ...odd, release }).join(), /\bid\b/);
  assert.deepEqual(
    whatNext(clusterOf({}), 'Finished', odd)
      .join()
      .match(/\S*\bid\b\S*/g),
    ["'a=$(id)'"],
  );
});

const large: Edit = ({ container, statefulSet }) => {
  container.env?.push({ name: 'ETCD_QUOTA_BACKEND_BYTES', value: String(4 * 2 ** 30) });
  Object.assign(statefulSet.spec?.volumeClaimTemplates?.[0]?.spec ?? {}, {
    resources: { requests: { storage: '10Gi' } },
  });
};

test('volumes hold the carried quota twice, until the manifest asks for another size', () => {
  const takeover = {
    phase: 'Finished',
    source: surveyOf('preStop', large).source,
  } as TakeoverStatus;
  const sizeWith = (storageSpec: object) =>
    withInheritedSpec(clusterOf({ storageSpec }, { status: { takeover } })).spec.storageSpec
      .volumeSizeRequest;
  assert.deepEqual([{}, { volumeSizeRequest: '4Gi' }].map(sizeWith), ['14Gi', '4Gi']);
});

test('settings that are written into the manifest are no longer in the record', () => {
  const written = inheritedSpecOf(
    clusterOf({}),
    surveyOf('preStop', large).source ?? assert.fail(),
  );
  assert.match(JSON.stringify(written), /quota-backend-bytes=6442450944.*"14Gi"/);
  const { source } = surveyOf('preStop', (...all) => [large(...all), inSpec(written)(...all)]);
  assert.deepEqual(
    [source?.options.map((one) => one.split('=')[0]), source?.pod],
    [['--auth-token'], {}],
  );
});

test('a parent chart gets the old address, after the warning that the way back closes', () => {
  const source = { ...(surveyOf('preStop').source ?? assert.fail()), release: 'shop' };
  assert.match(
    whatNext(clusterOf({}), 'Held', source).join('\n'),
    /rollback becomes impossible.*host=\{http:..old.db.svc:2379\}.*existingSecret=main-root.*endpoints=\{old.db.svc:2379\}.*etcd.externalUrl=old:2379/s,
  );
});

test('the plan names the class that the members get, and no empty requests or limits', () => {
  const { carriedOver, dropped } = surveyOf('official', (old, policies, spec) => {
    Object.assign(old.statefulSet.spec?.volumeClaimTemplates?.[0]?.spec ?? {}, {
      storageClassName: 'theirs',
    });
    old.container.resources = { requests: {}, limits: {} };
    inSpec({ storageSpec: { storageClassName: 'mine' } })(old, policies, spec);
  });
  assert.match(carriedOver.join(), /volumes of class mine /);
  assert.doesNotMatch([...carriedOver, ...dropped].join(), /resources|theirs/);
});

test('the name that a backup dials exists, whatever the order in the certificate', () => {
  const dialled = (...hosts: string[]) =>
    surveyOf('kamaji', ({ secrets }) => Object.assign(secrets, certificates(hosts))).source?.tls
      .client?.serverName;
  assert.equal(
    dialled('old.db.svc', '*.old.db.svc', '*.old-headless.db.svc'),
    'old-0.old-headless.db.svc',
  );
  assert.equal(dialled('*.old.db.svc', 'old.db.svc'), 'old.db.svc');
});

test('a carried option reaches the new members with the value that the old ones got', () => {
  const { source } = surveyOf('preStop', ({ container }) =>
    container.env?.push(
      { name: 'a.b', value: 'x' },
      { name: 'ETCD_HOST_WHITELIST', value: '$(a.b),$$(a.b),$(none)' },
    ),
  );
  assert.ok(source?.options.includes('--host-whitelist=x,$$(a.b),$$(none)'));
});
