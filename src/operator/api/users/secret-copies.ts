/** Copies of an EtcdUser's connection Secret, for applications in other namespaces. */
import * as z from 'zod';
import { secretKeyPattern } from '../name-rules.ts';
import {
  celText,
  choice,
  list,
  name,
  object,
  openEnum,
  type Parsed,
  reported,
  text,
  withRules,
} from '../schema.ts';

/** A namespace consents to a copy in this ConfigMap, by an entry `SECRET: NAMESPACE/ETCDUSER`. */
export const consentConfigMap = 'etcd-ts-secrets';

export const COPIES_MAX = 16;

export const connectionKeys = [
  'endpoints',
  'host',
  'port',
  'username',
  'password',
  'ca.crt',
  'tls.crt',
  'tls.key',
] as const;

const keys = withRules(
  z.record(z.string(), choice('', connectionKeys)).meta({
    description:
      'The keys of the copy, each with the key of the connection Secret whose value it gets. ' +
      'Default: all keys, under their own names.',
    minProperties: 1,
    maxProperties: 16,
  }),
  {
    rule: `self.all(key, key.matches(${celText(secretKeyPattern.source)}))`,
    message: "a key must consist of letters, digits, '-', '_' and '.'",
    holds: (self) => Object.keys(self).every((key) => secretKeyPattern.test(key)),
  },
);

const copy = object('', {
  namespace: name('The namespace that gets the copy.', 63),
  name: name("The name of the copy. Default: the connection Secret's.").exactOptional(),
  keys: keys.exactOptional(),
});

export type SecretCopy = Parsed<typeof copy>;

export const secretCopies = list(
  'Copies of the connection Secret, which the operator keeps up to date. Another namespace must ' +
    `consent in its ConfigMap ${consentConfigMap}.`,
  copy,
  COPIES_MAX,
);

/** The target namespace has consented to a copy in one of these states, so the copy may exist. */
const consentedStates = [
  'Delivering',
  'Delivered',
  'KeyMissing',
  'NameTaken',
  'SecretUnwritable',
] as const;

const copyStatus = reported('', {
  namespace: text('The namespace of the copy.'),
  name: text('Its name.'),
  state: openEnum('How far it is.', ['ConsentMissing', ...consentedStates]),
  message: text('Why it is not delivered, and what to do.').exactOptional(),
});

export type CopyStatus = Parsed<typeof copyStatus>;

export const copyStatuses = list(
  'The copies of that Secret, and those that have yet to be deleted; absent for roles.',
  copyStatus,
);

export function mayExist(status: CopyStatus | undefined): boolean {
  return consentedStates.some((state) => state === status?.state);
}
