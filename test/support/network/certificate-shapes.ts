/**
 * Certificates as people have them, and as attackers make them, with Go's verdicts.
 * test/against-etcd/certificates shows that the verdicts are those of etcd and etcdctl.
 */
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { der, derObjectId, derTag } from '../../../src/base/x509/der.ts';
import {
  ecKey,
  extension,
  integer,
  type Made,
  make,
  nameOf,
  type Recipe,
  sequence,
  extensions as x,
} from './certificate-maker.ts';

/** Accepted, or refused with these words. */
export type Verdict = true | RegExp;

export type Shape = {
  readonly name: string;
  /** The certificate file, its own certificate first, and the CA file of the other side. */
  readonly shown: readonly [Made, ...Made[]];
  readonly trusted: readonly Made[];
  /** A server is dialed as `localhost`. */
  readonly asServer: Verdict;
  readonly asClient: Verdict;
  /** Whether etcd-ts accepts it although Go does not, because release 0.2.0 did. */
  readonly isKept: boolean;
};

type Part = Partial<Recipe>;
type Files = Pick<Shape, 'shown' | 'trusted'>;
type Row = readonly [name: string, verdict: Verdict | [Verdict, Verdict], make: () => Files];

const here = x.names('DNS:localhost', 'IP:127.0.0.1');
const unknown = /certificate signed by unknown authority/;
const cannotSign = /parent certificate cannot sign this kind of certificate/;
const expired = /certificate has expired or is not yet valid/;
const wrongUsage = /certificate specifies an incompatible key usage/;
const unhandled = /unhandled critical extension/;
const notPermitted = /is not permitted by any constraint/;
const strange = (isCritical: boolean) => extension('1.3.9999.1', der(derTag.null), isCritical);

/** Every authority has a name of its own, so that one CA file can hold those of all shapes. */
let names = 0;
const newName = (): string => `authority ${++names}`;
const authority = (part: Part = {}): Made =>
  make({ subject: newName(), extensions: [x.authority()], ...part });
const leaf = (issuer: Recipe['issuer'], part: Part = {}): Made =>
  make({ subject: 'member', extensions: [here], ...(issuer && { issuer }), ...part });
const having = (...extensions: readonly Buffer[]): Part => ({ extensions });

/** A root, which is trusted, then intermediates and a leaf, which are shown. */
function chain(root: Part, ...below: readonly Part[]): Files {
  const made = [authority(root)];
  for (const part of below.slice(0, -1))
    made.unshift(authority({ issuer: made[0] as Made, ...part }));
  return { shown: [leaf(made[0], below.at(-1)), ...made.slice(0, -1)], trusted: made.slice(-1) };
}

function selfSigned(subject: string | Buffer = newName()): Made {
  return leaf(undefined, { subject, extensions: [here, x.noAuthority(), x.keyUsage(0xa0)] });
}

const rsaKeys = new Map<number, KeyObject>();
function rsa(modulusLength: number): Part {
  const key =
    rsaKeys.get(modulusLength) ?? generateKeyPairSync('rsa', { modulusLength }).privateKey;
  rsaKeys.set(modulusLength, key);
  return { key };
}

function rearranged(files: Files, change: (...made: [Made, Made, Made]) => Files): Files {
  return change(...([...files.shown, ...files.trusted] as [Made, Made, Made]));
}

/** Changes the files of a leaf below an intermediate below a root. */
const ofThree =
  (change: (own: Made, middle: Made, root: Made) => Files, middle: Part = {}) =>
  () =>
    rearranged(chain({}, middle, {}), change);

const anchors: readonly Row[] = [
  ['a leaf of a root', true, () => chain({}, {})],
  ['a leaf with its intermediate', true, () => chain({}, {}, {})],
  [
    'an intermediate as the anchor',
    true,
    ofThree((own, middle) => ({ shown: [own], trusted: [middle] })),
  ],
  ['a leaf as its own anchor', true, ofThree((own) => ({ shown: [own], trusted: [own] }))],
  [
    'a missing intermediate',
    unknown,
    ofThree((own, _, root) => ({ shown: [own], trusted: [root] })),
  ],
  [
    'a root that is only shown',
    unknown,
    ofThree((...shown) => ({ shown, trusted: [authority()] })),
  ],
  [
    'a chain out of order, with a stranger in it',
    true,
    ofThree((own, middle, root) => ({ shown: [own, root, authority(), middle], trusted: [root] })),
  ],
  [
    'a trusted leaf shown behind the caller’s own',
    unknown,
    ofThree((own, middle, root) => ({ shown: [selfSigned(), own, middle], trusted: [root, own] })),
  ],
  ...[newName(), sequence()].map(
    (subject, at): Row => [
      `the second of two self-signed leaves with ${at === 0 ? 'one' : 'an empty'} subject`,
      true,
      () => {
        const own = selfSigned(subject);
        return { shown: [own], trusted: [selfSigned(subject), own] };
      },
    ],
  ),
  [
    'a self-signed leaf with the subject of a trusted one',
    unknown,
    () => {
      const other = selfSigned();
      return { shown: [selfSigned(other.subject)], trusted: [other] };
    },
  ],
  [
    'the second of two roots with one subject',
    true,
    ofThree((own, middle, root) => ({
      shown: [own, middle],
      trusted: [authority({ subject: root.subject }), root],
    })),
  ],
  [
    'a root beside its expired self',
    true,
    ofThree((own, middle, root) => ({
      shown: [own, middle],
      trusted: [authority({ ...root, valid: [-3, -2] }), root],
    })),
  ],
  [
    'an intermediate that an untrusted root has signed too',
    true,
    ofThree((own, middle, root) => ({
      shown: [own, authority({ ...middle, issuer: authority() }), middle],
      trusted: [root],
    })),
  ],
  [
    'a forged signature under the root’s name',
    /verification failure/,
    () => {
      const root = authority();
      return { shown: [leaf({ subject: root.subject, key: ecKey() })], trusted: [root] };
    },
  ],
  [
    'an issuer’s name in another encoding',
    unknown,
    () => {
      const name = newName();
      const root = authority({ subject: name });
      const subject = nameOf(name, derTag.printableString);
      return { shown: [leaf({ subject, key: root.key })], trusted: [root] };
    },
  ],
  [
    'a key id that is not the issuer’s',
    true,
    () => chain(having(x.authority(), x.keyId(1)), having(here, x.issuerKeyId(2))),
  ],
];

const authorities: readonly Row[] = [
  ['a root of version 1', true, () => chain({ extensions: null }, {})],
  [
    'an intermediate of version 1',
    /not authorized to sign/,
    () => chain({}, { extensions: null }, {}),
  ],
  ['a root without basic constraints', cannotSign, () => chain(having(x.keyUsage(0x04)), {})],
  ['a root that says nothing of signing', cannotSign, () => chain(having(here), {})],
  [
    'an intermediate without basic constraints',
    cannotSign,
    () => chain({}, having(x.keyUsage(0x04)), {}),
  ],
  ['a leaf signed by a leaf', cannotSign, () => chain({}, having(x.noAuthority()), {})],
  ['a leaf signed by a trusted leaf', cannotSign, () => chain(having(x.noAuthority()), {})],
  [
    'a root whose key may not sign',
    cannotSign,
    () => chain(having(x.authority(), x.keyUsage(0x80)), {}),
  ],
  [
    'a path as long as allowed',
    true,
    () => chain(having(x.authority(1)), having(x.authority(0)), {}),
  ],
  ['a path too long', /too many intermediates/, () => chain(having(x.authority(0)), {}, {})],
  [
    'an authority as the leaf',
    true,
    () => chain({}, having(here, x.authority(), x.keyUsage(0x84))),
  ],
  ['an expired leaf', expired, () => chain({}, { valid: [-2, -1] })],
  ['a leaf of tomorrow', expired, () => chain({}, { valid: [1, 2] })],
  ['an expired intermediate', expired, () => chain({}, { valid: [-2, -1] }, {})],
  ['an expired root', expired, () => chain({ valid: [-2, -1] }, {})],
  ['an unknown extension', true, () => chain({}, having(here, strange(false)))],
  ['an unknown critical extension', unhandled, () => chain({}, having(here, strange(true)))],
  [
    'a root with an unknown critical extension',
    unhandled,
    () => chain(having(x.authority(), strange(true)), {}),
  ],
  ['an extension given twice', /duplicate extension/, () => chain({}, having(here, here))],
  [
    'a negative serial number',
    /negative serial number/,
    () => chain({}, { serial: Buffer.of(0x80) }),
  ],
];

const usages: readonly Row[] = [
  ['a leaf for servers', [true, wrongUsage], () => chain({}, having(here, x.usages('server')))],
  ['a leaf for clients', [wrongUsage, true], () => chain({}, having(here, x.usages('client')))],
  ['a leaf for mail', wrongUsage, () => chain({}, having(here, x.usages('mail')))],
  ['a leaf for any usage', true, () => chain({}, having(here, x.usages('any')))],
  [
    'a root for servers',
    [true, wrongUsage],
    () => chain(having(x.authority(), x.usages('server')), {}),
  ],
  ['a key that may only encrypt', true, () => chain({}, having(here, x.keyUsage(0x20)))],
];

const limited = (permitted: string[], excluded: string[] = [], isCritical = true): Part =>
  having(x.authority(), x.constraints(permitted, excluded, isCritical));
const policy = '1.3.9999.2';
const requiresPolicy = having(x.authority(), x.policies(policy), x.policyConstraint(0, 0));

const hosts: readonly Row[] = [
  [
    'a leaf for another host',
    [/valid for other, not localhost/, true],
    () => chain({}, having(x.names('DNS:other'))),
  ],
  [
    'a leaf with its host only in the subject',
    [/relies on legacy Common Name field/, true],
    () => chain({}, { subject: 'localhost', extensions: null }),
  ],
  [
    'a URI beside the names',
    true,
    () => chain({}, having(x.names('DNS:localhost', 'URI:spiffe://a/b'))),
  ],
  ['permitted names', true, () => chain(limited(['DNS:localhost', 'IP:127.0.0.0/255.0.0.0']), {})],
  ['a name that is not permitted', notPermitted, () => chain(limited(['DNS:host']), {})],
  [
    'an address that is not permitted',
    notPermitted,
    () => chain({}, limited(['IP:10.0.0.0/255.0.0.0']), {}),
  ],
  [
    'an excluded name',
    /is excluded by constraint/,
    () => chain(limited([], ['DNS:LOCALHOST']), {}, {}),
  ],
  ['a critical constraint on subjects', unhandled, () => chain(limited(['dir:other']), {})],
  [
    'a constraint on subjects that is not critical',
    true,
    () => chain(limited(['dir:other'], [], false), {}),
  ],
  ['a required policy', true, () => chain({}, requiresPolicy, having(here, x.policies(policy)))],
  ['a required policy that is missing', /invalid policies/, () => chain({}, requiresPolicy, {})],
];

const ed25519 = (): Part => ({ key: generateKeyPairSync('ed25519').privateKey });
const hugeRsaKey = sequence(
  sequence(derObjectId('1.2.840.113549.1.1.1'), der(derTag.null)),
  der(
    derTag.bitString,
    Buffer.of(0),
    sequence(der(derTag.integer, Buffer.alloc(1025, 1)), integer(3)),
  ),
);

const algorithms: readonly Row[] = [
  ['RSA', true, () => chain(rsa(2048), { ...rsa(2048), hash: 'sha384' })],
  ['RSA of 1024 bits', true, () => chain(rsa(1024), rsa(1024))],
  ['a root with RSA of 512 bits', /512-bit keys are insecure/, () => chain(rsa(512), {})],
  [
    'an RSA key of 8193 bits in the chain',
    /larger than 8192 bits/,
    () => chain({}, { publicKey: hugeRsaKey }, {}),
  ],
  ['an RSA-PSS signature', true, () => chain(rsa(2048), { saltBytes: 32 })],
  [
    'an RSA-PSS signature with a short salt',
    /algorithm unimplemented/,
    () => chain(rsa(2048), { saltBytes: 20 }),
  ],
  ['Ed25519', true, () => chain(ed25519(), ed25519())],
  [
    'P-224, P-384 and P-521',
    true,
    () => chain({ key: ecKey('P-224') }, { key: ecKey('P-384') }, { key: ecKey('P-521') }),
  ],
  [
    'an intermediate with secp256k1',
    /unsupported elliptic curve/,
    () => chain({}, { key: ecKey('secp256k1') }, {}),
  ],
  ['a leaf signed with SHA-1', /insecure algorithm ECDSA-SHA1/, () => chain({}, { hash: 'sha1' })],
  [
    'an anchor signed with SHA-1',
    true,
    ofThree((own, middle) => ({ shown: [own], trusted: [middle] }), { hash: 'sha1' }),
  ],
];

const kept = [
  'an issuer’s name in another encoding',
  'a root without basic constraints',
  'a negative serial number',
  'an RSA-PSS signature with a short salt',
];

export function certificateShapes(): readonly Shape[] {
  return [anchors, authorities, usages, hosts, algorithms].flat().map(([name, verdict, files]) => {
    const [asServer, asClient] = Array.isArray(verdict) ? verdict : [verdict, verdict];
    return { name, asServer, asClient, isKept: kept.includes(name), ...files() };
  });
}
