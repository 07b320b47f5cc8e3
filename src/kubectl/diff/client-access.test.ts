import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inPod } from '../../../test/support/operator/network-policies.ts';
import {
  clusterOf,
  inputOf,
  observedOf,
} from '../../../test/support/operator/operator-fixtures.ts';
import { connectedClients } from '../../operator/features/clients/at-risk.ts';
import { accessChanges } from './client-access.ts';
import { forecast } from './forecast.ts';
import { renderDifference } from './text.ts';

const policy = (fields = {}) => ({ networkPolicy: fields });
const service = (fields = {}) => ({ service: { type: 'NodePort', ...fields } });
const tls = (client = {}) => ({ tls: { client } });
const shop = [{ podSelector: { matchLabels: { app: 'shop' } } }];
const names = "the certificates' names";

const rows: readonly (readonly [string, object, object, string])[] = [
  ['a new policy', {}, policy(), 'the network policy'],
  ['other sources', policy(), policy({ clients: shop }), 'the network policy'],
  ['a policy that goes', policy({ clients: shop }), {}, ''],
  ['other rules of the policy', policy(), policy({ metrics: shop, egress: {} }), ''],
  ['a NodePort that goes', service(), {}, 'the Service'],
  ['another node port', service(), service({ nodePort: 30_079 }), 'the Service'],
  ['a traffic policy', service(), service({ externalTrafficPolicy: 'Local' }), 'the Service'],
  ['labels and defaults', {}, { service: { type: 'ClusterIP', labels: { a: 'b' } } }, ''],
  ['a name that goes', tls({ extraNames: ['a.example'] }), tls(), names],
  ['a name that comes', tls(), tls({ extraNames: ['a.example'] }), ''],
  ['another common name', tls({ commonName: 'shop' }), tls(), names],
  ['TLS that comes, which members can judge', {}, tls(), ''],
  ['another size', { ...policy(), ...service() }, { ...policy(), ...service(), size: 5 }, ''],
];

for (const [what, before, after, change] of rows) {
  test(`${what}: ${change || 'no client is in doubt'}`, () => {
    assert.equal(accessChanges(clusterOf(before), clusterOf(after)).join(), change);
  });
}

test('the default policy is in doubt when the last reason to be without it goes', () => {
  const changeOf = (startedEmpty: boolean, before: object, after: object) => {
    const status = { network: { admits: 'Everyone', message: '', startedEmpty } } as const;
    return accessChanges(clusterOf(before, { status }), clusterOf(after, { status })).join();
  };
  const [on, off] = [{ auth: { enabled: true } }, { auth: { enabled: false } }];
  assert.equal(changeOf(true, on, off), 'the network policy');
  assert.equal(changeOf(true, policy({ clients: shop }), {}), 'the network policy');
  assert.equal(changeOf(false, on, off), '');
  assert.equal(changeOf(true, off, on), '');
  assert.equal(changeOf(true, {}, { size: 5 }), '');
});

test('the forecast says whom a new cluster admits', async () => {
  const notesOf = async (spec: object) => {
    const cluster = clusterOf({ size: 1, ...spec });
    const observed = { ...observedOf(cluster, {}), foreignPolicies: [] };
    const input = { ...inputOf(cluster, observed), settings: inPod };
    return (await forecast(input, undefined, async () => undefined)).notes.join();
  };
  assert.match(await notesOf({}), /only pods of namespace db may connect/);
  assert.doesNotMatch(await notesOf(policy({ enabled: false })), /may connect/);
});

test('each connected client is named once', () => {
  const group = { usesTls: false, hasLogin: false, user: '', addresses: ['10.0.0.2'] };
  const login = { ...group, hasLogin: true, user: 'shop', addresses: ['10.0.0.1'] };
  const clients = connectedClients([{ groups: [group] }, { groups: [login, group] }]);
  const lines = renderDifference({
    kind: 'EtcdCluster',
    namespace: 'db',
    name: 'main',
    change: 'update',
    fields: [],
    possiblyAffected: { by: ['the Service'], clients },
  });
  assert.equal(lines.at(-1)?.trim(), 'possibly affected: 10.0.0.2, "shop" at 10.0.0.1');
});
