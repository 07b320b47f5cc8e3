import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KubernetesObject } from '@kubernetes/client-node';
import { labelKeys } from '../resources/labels.ts';
import { ObjectCache } from './object-cache.ts';

function object(name: string, uid: string, resourceVersion: number): KubernetesObject {
  return { metadata: { namespace: 'n', name, uid, resourceVersion: String(resourceVersion) } };
}

function cacheWith(...objects: readonly KubernetesObject[]) {
  const changes: string[] = [];
  const cache = new ObjectCache<KubernetesObject>(({ before, after }) => {
    const version = (one?: KubernetesObject): string => one?.metadata?.resourceVersion ?? '-';
    changes.push(`${(after ?? before)?.metadata?.name} ${version(before)}→${version(after)}`);
  });
  for (const one of objects) cache.put(one);
  const versions = (): readonly string[] =>
    [...cache.values()].map(({ metadata }) => `${metadata?.name}@${metadata?.resourceVersion}`);
  return { cache, changes, versions };
}

test('an older event does not undo a newer write of ours', () => {
  const { cache, changes, versions } = cacheWith(object('a', 'u', 10));
  cache.put(object('a', 'u', 12));
  cache.put(object('a', 'u', 11));
  assert.deepEqual(versions(), ['a@12']);
  assert.deepEqual(changes, ['a -→10', 'a 10→12']);
});

test('versions are compared as numbers', () => {
  const { cache, versions } = cacheWith(object('a', 'u', 9));
  cache.put(object('a', 'u', 10));
  cache.put(object('a', 'u', 9));
  assert.deepEqual(versions(), ['a@10']);
});

test('the same version twice is no change', () => {
  const { cache, changes } = cacheWith(object('a', 'u', 10));
  cache.put(object('a', 'u', 10));
  assert.equal(changes.length, 1);
});

test('what was deleted stays deleted, whatever arrives late about it', () => {
  const { cache, versions } = cacheWith(object('a', 'u', 10));
  cache.remove('n', 'a', 'u');
  cache.put(object('a', 'u', 11));
  assert.deepEqual(versions(), []);
  cache.put(object('a', 'v', 12));
  assert.deepEqual(versions(), ['a@12']);
});

test('a late deletion of an earlier object leaves its successor', () => {
  const { cache, versions } = cacheWith(object('a', 'v', 12));
  cache.remove('n', 'a', 'u');
  assert.deepEqual(versions(), ['a@12']);
});

test('a list removes what it does not name, except what was written while it was made', () => {
  const { cache, changes, versions } = cacheWith(object('gone', 'u', 10));
  const since = cache.moment;
  cache.put(object('new', 'v', 30));
  cache.replaceAll([object('other', 'w', 15)], '20', since);
  assert.deepEqual(versions(), ['new@30', 'other@15']);
  assert.ok(changes.includes('gone 10→-'));
});

test('a list does not undo what was written or deleted while it was made', () => {
  const { cache, versions } = cacheWith(object('a', 'u', 10), object('b', 'v', 10));
  const since = cache.moment;
  cache.put(object('a', 'u', 30));
  cache.remove('n', 'b', 'v');
  cache.replaceAll([object('a', 'u', 10), object('b', 'v', 10)], '20', since);
  assert.deepEqual(versions(), ['a@30']);
});

test('a list overrides everything learned before it was requested', () => {
  const { cache, versions } = cacheWith(object('a', 'u', 5_000), object('ghost', 'v', 5_001));
  cache.remove('n', 'back', 'w');
  cache.replaceAll([object('a', 'u', 1_001), object('back', 'w', 900)], '1002');
  assert.deepEqual(versions(), ['a@1001', 'back@900']);
  cache.put(object('a', 'u', 1_003));
  assert.deepEqual(versions(), ['a@1003', 'back@900']);
});

test('a list of one namespace says nothing about the others', () => {
  const { cache, versions } = cacheWith(object('a', 'u', 10));
  cache.replaceAll([], '20', cache.moment, 'other');
  assert.deepEqual(versions(), ['a@10']);
});

test('an object that stopped matching a selector comes back when it matches again', () => {
  const { cache, versions } = cacheWith(object('a', 'u', 10));
  cache.remove('n', 'a', 'u', '11');
  cache.put(object('a', 'u', 10));
  assert.deepEqual(versions(), []);
  cache.put(object('a', 'u', 12));
  cache.remove('n', 'a', 'u', '11');
  assert.deepEqual(versions(), ['a@12'], 'the earlier event, told again');
});

test('managed fields are not kept', () => {
  const one = object('a', 'u', 1);
  const { cache } = cacheWith({ metadata: { ...one.metadata, managedFields: [{}] } });
  assert.equal(cache.get('n', 'a')?.metadata?.managedFields, undefined);
});

test('a cluster has the objects that refer to it or have its label, while they do', () => {
  const labelled = (name: string, version: number, cluster: string) => {
    const { metadata } = object(name, name, version);
    return { metadata: { ...metadata, labels: { [labelKeys.cluster]: cluster } } };
  };
  const user = { ...labelled('user', 1, 'one'), spec: { clusterRef: 'two' } };
  const { cache } = cacheWith(labelled('a', 1, 'one'), labelled('b', 1, 'one'), user);
  const names = (key: string) => cache.ofCluster(key).map(({ metadata }) => metadata?.name);
  assert.deepEqual([names('n/one'), names('n/two'), names('m/one')], [['a', 'b'], ['user'], []]);
  cache.put(labelled('a', 2, 'two'));
  cache.remove('n', 'b', 'b');
  assert.deepEqual([names('n/one'), names('n/two')], [[], ['user', 'a']]);
  cache.replaceAll([structuredClone(user)], '3');
  assert.deepEqual(names('n/two'), ['user']);
  assert.equal(cache.inNamespace('n')[0], user, 'a list keeps an unchanged object');
});
