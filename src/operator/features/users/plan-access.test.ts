import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import { systemRandom } from '../../../base/random.ts';
import { readEtcdRole } from '../../api/users/etcd-role.ts';
import { readEtcdUser } from '../../api/users/etcd-user.ts';
import {
  type AccessChange,
  changeId,
  type FoundAccess,
  type ObservedAccess,
  type PasswordState,
} from '../../core/observed/users.ts';
import { authCondition } from './auth-ready.ts';
import { canRemoveFinalizer, declaredStatus } from './declared-status.ts';
import { describeChange } from './describe-change.ts';
import { passwordSecret } from './password-secret.ts';
import { planAccess } from './plan-access.ts';

const on = clusterOf({ auth: { enabled: true } });
const off = clusterOf({ auth: { enabled: false } });
const untold = clusterOf({});
const named = clusterOf({ auth: { enabled: true, rootCredentialsSecretRef: { name: 'mine' } } });

const operatorId = 'etcd-ts-operator main-operator-user/password';
const rootId = 'root main-root/password';
const current: PasswordState = { kind: 'current' };
const other: PasswordState = { kind: 'other' };

function objectOf(name: string, spec: object, more: object = {}) {
  const metadata = { namespace: 'db', name, uid: `uid-${name}`, generation: 1, ...more };
  return { metadata, spec: { clusterRef: 'main', ...spec } };
}

const role = (name: string, spec: object = {}, more?: object) =>
  readEtcdRole(objectOf(name, spec, more));
const user = (name: string, spec: object = {}, more?: object) =>
  readEtcdUser(objectOf(name, spec, more));

type Found = {
  readonly isEnabled?: boolean;
  readonly users?: Record<string, readonly string[]>;
  readonly roles?: Record<
    string,
    FoundAccess['roles'] extends ReadonlyMap<string, infer P> ? P : never
  >;
};

function accessOf(
  more: Partial<Omit<ObservedAccess, 'found' | 'passwords'>> & {
    readonly found?: Found | false;
    readonly passwords?: Record<string, PasswordState>;
  } = {},
): ObservedAccess {
  const { found = {}, passwords = { [operatorId]: current, [rootId]: current }, ...rest } = more;
  return {
    roles: [],
    users: [],
    refused: new Map(),
    ...rest,
    passwords: new Map(Object.entries(passwords)),
    found:
      found === false
        ? undefined
        : {
            isEnabled: found.isEnabled ?? false,
            users: new Map(Object.entries(found.users ?? {})),
            roles: new Map(Object.entries(found.roles ?? {})),
          },
  };
}

const both = { 'etcd-ts-operator': ['root'], root: ['root'] };
const keys = (key: string, rangeEnd: string, access: 'Read' | 'Write' | 'ReadWrite') => ({
  key,
  rangeEnd,
  access,
});
const writer = role('app', { permissions: [{ prefix: '/app/', access: 'ReadWrite' }] });
const secret = { passwordSecretRef: { name: 'app-login' } };
const appId = 'app app-login/password';

const rows: readonly [string, typeof on, ObservedAccess, next: string][] = [
  ['a cluster without spec.auth is left alone', untold, accessOf(), 'nothing'],
  [
    'a cluster without spec.auth keeps what is on',
    untold,
    accessOf({ found: { isEnabled: true } }),
    'nothing',
  ],
  [
    'passwords are made first',
    on,
    accessOf({ passwords: {} }),
    'make Secret main-operator-user for user etcd-ts-operator',
  ],
  [
    "root's, too",
    on,
    accessOf({ passwords: { [operatorId]: other }, found: { users: both } }),
    'give user etcd-ts-operator the password of Secret main-operator-user',
  ],
  ["the operator's user comes before root", on, accessOf(), 'add user etcd-ts-operator'],
  [
    'both become root',
    on,
    accessOf({ found: { users: { ...both, root: [] } } }),
    'give user root role root',
  ],
  [
    'authentication is enabled last',
    on,
    accessOf({ found: { users: both } }),
    'turn authentication on',
  ],
  [
    'declared users can log in before authentication is enabled',
    on,
    accessOf({ found: { users: both }, roles: [writer] }),
    'add role app',
  ],
  [
    'a user without a password to give does not hold it up',
    on,
    accessOf({ found: { users: both }, users: [user('app', secret)] }),
    'turn authentication on',
  ],
  [
    'a Secret that does not exist holds it up',
    named,
    accessOf({ passwords: { [operatorId]: current }, found: { users: both } }),
    'nothing',
  ],
  [
    'with a lost Secret of its own the running cluster gets another password',
    on,
    accessOf({ passwords: { [operatorId]: current }, found: { isEnabled: true, users: both } }),
    'make Secret main-root for user root',
  ],
  [
    'while etcd refuses the operator no password is made up for root',
    on,
    accessOf({ passwords: { [operatorId]: current }, found: false }),
    'nothing',
  ],
  [
    'a root password that has changed is changed in etcd',
    on,
    accessOf({
      passwords: { [operatorId]: current, [rootId]: other },
      found: { isEnabled: true, users: both },
    }),
    'give user root the password of Secret main-root',
  ],
  [
    'other roles of root stay',
    on,
    accessOf({ found: { isEnabled: true, users: { ...both, root: ['root', 'more'] } } }),
    'nothing',
  ],
  [
    'authentication is disabled immediately',
    off,
    accessOf({ found: { isEnabled: true } }),
    'turn authentication off',
  ],
  [
    'authentication is disabled before any other change',
    off,
    accessOf({ found: { isEnabled: true }, roles: [writer] }),
    'turn authentication off',
  ],
  [
    'authentication stays disabled if no user could log in',
    clusterOf({ auth: { enabled: true }, etcdOptions: ['--auth-token='] }),
    accessOf({ found: { users: both } }),
    'nothing',
  ],
  [
    'a missing right is granted',
    untold,
    accessOf({ roles: [writer], found: { roles: { app: [] } } }),
    'let role app read and write keys that begin with "/app/"',
  ],
  [
    'a right that was changed is granted again and nothing revoked',
    untold,
    accessOf({ roles: [writer], found: { roles: { app: [keys('/app/', '/app0', 'Read')] } } }),
    'let role app read and write keys that begin with "/app/"',
  ],
  [
    'an undeclared permission is revoked',
    untold,
    accessOf({
      roles: [writer],
      found: { roles: { app: [keys('/app/', '/app0', 'ReadWrite'), keys('\0', '\0', 'Read')] } },
    }),
    'no longer let role app read every key',
  ],
  [
    'others are left alone',
    untold,
    accessOf({
      roles: [writer],
      found: {
        users: { someone: ['other'] },
        roles: { app: [keys('/app/', '/app0', 'ReadWrite')], other: [] },
      },
    }),
    'nothing',
  ],
  [
    'a user gets its password',
    untold,
    accessOf({ users: [user('app', secret)], passwords: { [appId]: other } }),
    'add user app',
  ],
  [
    'a user that is there keeps what it has while its Secret is missing',
    untold,
    accessOf({ users: [user('app', secret)], found: { users: { app: [] } } }),
    'nothing',
  ],
  [
    'a user loses a role that is not declared',
    untold,
    accessOf({ users: [user('app', { roles: ['a'] })], found: { users: { app: ['a', 'b'] } } }),
    'take role b from user app',
  ],
  [
    'a user that takes no password is made anew',
    untold,
    accessOf({
      users: [user('app', secret)],
      passwords: { [appId]: { kind: 'refused' } },
      found: { isEnabled: true, users: { app: [] } },
    }),
    'delete user app',
  ],
  [
    'deleting a declaration deletes its user',
    untold,
    accessOf({
      users: [user('app', {}, { deletionTimestamp: 'now' })],
      found: { users: { app: [] } },
    }),
    'delete user app',
  ],
  [
    'a declaration can ask to keep its user when it is deleted',
    untold,
    accessOf({
      users: [user('app', { reclaimPolicy: 'Retain' }, { deletionTimestamp: 'now' })],
      found: { users: { app: [] } },
    }),
    'nothing',
  ],
  [
    'the second declaration of a role is ignored, even when it is deleted',
    untold,
    accessOf({
      roles: [
        role('later', { roleName: 'app' }, { creationTimestamp: '2', deletionTimestamp: 'now' }),
        role('app', {}, { creationTimestamp: '3' }),
      ],
      found: { roles: { app: [] } },
    }),
    'nothing',
  ],
  [
    'root and the operator cannot be declared',
    untold,
    accessOf({
      users: [user('root'), user('x', { userName: 'etcd-ts-operator' })],
      roles: [role('root')],
    }),
    'nothing',
  ],
  [
    'a permission that moves to another role is granted before it is revoked',
    untold,
    accessOf({
      roles: [role('a'), role('b', { permissions: [{ key: 'k', access: 'Read' }] })],
      found: { roles: { a: [keys('k', '', 'Read')], b: [] } },
    }),
    'let role b read key "k"',
  ],
  [
    'a wider permission is granted before one of the same range is narrowed',
    untold,
    accessOf({
      roles: [
        role('a', {
          permissions: [
            { key: 'k', access: 'Write' },
            { prefix: '', access: 'Read' },
          ],
        }),
      ],
      found: { roles: { a: [keys('k', '', 'Read')] } },
    }),
    'let role a read every key',
  ],
  [
    'a user gets its new role before the old one gives the permission up',
    untold,
    accessOf({
      roles: [role('a'), role('b', { permissions: [{ key: 'k', access: 'Read' }] })],
      users: [user('ann', { roles: ['a', 'b'] })],
      found: {
        roles: { a: [keys('k', '', 'Read')], b: [keys('k', '', 'Read')] },
        users: { ann: ['a'] },
      },
    }),
    'give user ann role b',
  ],
  [
    'a user gets no role that still has a permission to give up',
    untold,
    accessOf({
      roles: [role('b')],
      users: [user('ann', { roles: ['b'] })],
      found: { roles: { b: [keys('k', '', 'Read')] }, users: { ann: [] } },
    }),
    'no longer let role b read key "k"',
  ],
];

for (const [sentence, cluster, access, next] of rows) {
  test(sentence, () => {
    const { change } = planAccess(cluster, access);
    assert.equal(change === undefined ? 'nothing' : describeChange(change), next);
  });
}

test('a change that etcd refuses blocks only the changes that depend on it', () => {
  const [first, second] = [user('a'), user('b')];
  const change: AccessChange = { do: 'add-user', user: 'a', secret: undefined };
  const refused = new Map([[changeId(change), 'etcdserver: no']]);
  const access = accessOf({ users: [first, second], refused });
  const plan = planAccess(untold, access);
  assert.deepEqual(plan.change, { ...change, user: 'b' });
  const status = declaredStatus(first, access, plan, 'now');
  assert.equal(status.conditions[0]?.reason, 'Refused');
  assert.match(status.conditions[0]?.message ?? '', /add user a: etcdserver: no/);
});

const secretProblems: readonly [PasswordState, reason: string, RegExp][] = [
  [
    { kind: 'missing' },
    'SecretMissing',
    /: kubectl create secret generic -n db app-login --from-literal=/,
  ],
  [
    {
      kind: 'unusable',
      reason: 'SecretInvalid',
      message: 'Secret app-login: its password is empty',
    },
    'SecretInvalid',
    /^Secret app-login: its password is empty$/,
  ],
];

for (const [state, reason, words] of secretProblems) {
  test(`a user says ${reason} and the Secret's name`, () => {
    const one = user('app', secret);
    const access = accessOf({ users: [one], passwords: { [appId]: state } });
    const [condition] = declaredStatus(one, access, planAccess(untold, access), 'now').conditions;
    assert.deepEqual([condition?.status, condition?.reason], ['False', reason]);
    assert.match(condition?.message ?? '', words);
  });
}

test('a generated password is made only while its Secret is missing, and goes with its user', () => {
  const passwordSecretRef = { name: 'app-login', generate: true };
  const changeFor = (state: PasswordState, more: object = {}) => {
    const users = [user('app', { passwordSecretRef, ...more })];
    return planAccess(untold, accessOf({ users, passwords: { [appId]: state } })).change;
  };
  const ownersOf = (more?: object) => {
    const change = changeFor({ kind: 'missing' }, more);
    assert.ok(change?.do === 'make-secret');
    const { metadata, data = {} } = passwordSecret(untold, change, systemRandom);
    assert.deepEqual([metadata?.name, atob(data['password'] ?? '').length], ['app-login', 32]);
    return metadata?.ownerReferences?.map(({ kind, uid }) => `${kind} ${uid}`);
  };
  assert.deepEqual(ownersOf(), ['EtcdUser uid-app']);
  assert.equal(ownersOf({ reclaimPolicy: 'Retain' }), undefined);
  const unread = { kind: 'unusable', reason: 'NotPermitted', message: '' } as const;
  for (const state of [current, unread]) assert.notEqual(changeFor(state)?.do, 'make-secret');
});

const logins: readonly [string, recorded: string | undefined, Found | false, expected?: string][] =
  [
    ['is recorded before the user is added', undefined, {}, 'Password'],
    ['stays while the user has its old one', 'Certificate', { users: { app: [] } }, 'Certificate'],
    ['stays while etcd does not answer', 'Certificate', false, 'Certificate'],
    ['changes once the user is deleted', 'Certificate', {}, 'Password'],
  ];

for (const [claim, login, found, expected] of logins) {
  test(`the login method ${claim}`, () => {
    const status = { observedGeneration: 1, conditions: [], login };
    const one = readEtcdUser({ ...objectOf('app', secret), status });
    const access = accessOf({ users: [one], found, passwords: { [appId]: current } });
    assert.equal(declaredStatus(one, access, planAccess(untold, access), 'now').login, expected);
  });
}

test('an object that stops matching its declaration is reported as drift once', () => {
  const ready = {
    observedGeneration: 1,
    conditions: [{ type: 'Ready', status: 'True', observedGeneration: 1 }],
  };
  const drifted = readEtcdRole({ ...objectOf('app', {}), status: ready });
  const access = accessOf({ roles: [drifted] });
  const status = declaredStatus(drifted, access, planAccess(untold, access), 'now');
  assert.deepEqual(status.lastDrift, { time: 'now', message: 'add role app' });
  const again = readEtcdRole({ ...objectOf('app', {}), status });
  const later = accessOf({ roles: [again] });
  const next = declaredStatus(again, later, planAccess(untold, later), 'later');
  assert.equal(next.lastDrift?.time, 'now');
});

test('an object is not released until it has been removed from etcd', () => {
  const leaving = user('app', {}, { deletionTimestamp: 'now' });
  const held = accessOf({ users: [leaving], found: { users: { app: [] } } });
  const unknown = accessOf({ users: [leaving], found: false });
  const gone = accessOf({ users: [leaving] });
  const released = [held, unknown, gone].map((one) =>
    canRemoveFinalizer(leaving, one, planAccess(on, one)),
  );
  assert.deepEqual(released, [false, false, true]);
});

const verdicts: readonly [string, typeof on, ObservedAccess, isRefused: boolean, RegExp][] = [
  [
    'on as specified',
    on,
    accessOf({ found: { isEnabled: true, users: both } }),
    false,
    /^True Enabled/,
  ],
  ['off as specified', off, accessOf(), false, /^True Disabled/],
  [
    'a missing Secret by name',
    named,
    accessOf({ passwords: { [operatorId]: current }, found: { users: both } }),
    false,
    /^False SecretMissing Secret mine does not exist.* To create it: kubectl create secret generic -n db mine /,
  ],
  ['no member reports', on, accessOf({ found: false }), false, /^Unknown NotAsked/],
  [
    'etcd refuses the operator',
    untold,
    accessOf({ found: false }),
    true,
    /^False OperatorRefused .*root's password into Secret main-root.*spec\.auth\.enabled: true\. If root's password is lost: kubectl etcd reset-root main -n db$/,
  ],
];

for (const [sentence, cluster, access, isRefused, expected] of verdicts) {
  test(`AuthReady says: ${sentence}`, () => {
    const verdict = authCondition(cluster, access, isRefused);
    assert.match(`${verdict?.status} ${verdict?.reason} ${verdict?.message}`, expected);
  });
}

test('a cluster without spec.auth has no such condition', () => {
  assert.equal(authCondition(untold, undefined, false), undefined);
});
