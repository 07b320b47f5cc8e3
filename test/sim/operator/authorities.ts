/** What people do to a cluster's CAs, and the rule that a removed CA is never trusted again. */
import assert from 'node:assert/strict';
import type { V1Secret } from '@kubernetes/client-node';
import type { Random } from '../../../src/base/random.ts';
import { replaceCaAnnotation } from '../../../src/operator/api/cluster/tls.ts';
import { withRecordedTls } from '../../../src/operator/features/tls/secret-names.ts';
import { caIds, caIdsToReplace } from '../../../src/operator/features/tls/trust-record.ts';
import { readCertificates } from '../../../src/operator/resources/certificate-text.ts';
import type { World } from './cluster-model.ts';
import { chance, pick } from './draw.ts';

const membersSecrets = { peer: 'main-peer-tls', client: 'main-server-tls' } as const;

type History = {
  /** Every Secret that the operator has written, oldest first. */
  readonly written: V1Secret[];
  readonly removed: Set<string>;
  readonly annotations: string[];
};

const histories = new WeakMap<World, History>();

function historyOf(world: World): History {
  const history = histories.get(world) ?? { written: [], removed: new Set(), annotations: [''] };
  histories.set(world, history);
  return history;
}

function trustedBy(secret: V1Secret | undefined): readonly string[] {
  return caIds(readCertificates(Buffer.from(secret?.data?.['ca.crt'] ?? '', 'base64').toString()));
}

/** A CA is removed when the operator writes the members' Secret without it. */
export function writeSecret(world: World, secret: V1Secret): void {
  const { written, removed } = historyOf(world);
  const { name = '' } = secret.metadata ?? {};
  const trusted = trustedBy(secret);
  if (trusted.some((id) => removed.has(id))) world.accuse(`trusts a removed CA again in ${name}`);
  if (name === membersSecrets.peer || name === membersSecrets.client) {
    const before = trustedBy(written.findLast(({ metadata }) => metadata?.name === name));
    for (const id of before) if (!trusted.includes(id)) removed.add(id);
  }
  written.push(secret);
  world.api.apply(secret);
}

export function changeAuthorities(world: World, random: Random): void {
  const { written, annotations } = historyOf(world);
  const port = pick(random, ['peer', 'client'] as const);
  const record = world.cluster.status?.tlsAuthorities?.[port];
  if (record === undefined) return;
  const replace = () => {
    annotations.push(record.trusted.join());
    world.annotate(replaceCaAnnotation, record.trusted.join());
  };
  const others = {
    'revert the annotation': () => world.annotate(replaceCaAnnotation, pick(random, annotations)),
    'delete the CA': () => world.api.delete('Secret', `main-${port}-ca`),
    'put an older Secret back': () => {
      const copies = written.filter(
        ({ metadata }) => metadata?.name?.includes('peer') === (port === 'peer'),
      );
      if (copies.length > 0) world.api.apply(pick(random, copies));
    },
  };
  const [name, change] = chance(random, 35)
    ? ['replace the CA', replace]
    : pick(random, Object.entries(others));
  world.trace.push(`${name} (${port})`);
  change();
}

/** At rest the members trust no CA that was removed, or that the annotation names. */
export function checkAuthorities(world: World): void {
  const gone = [...historyOf(world).removed, ...caIdsToReplace(world.cluster)];
  for (const port of ['peer', 'client'] as const) {
    if (withRecordedTls(world.cluster).spec.tls?.[port] === undefined) continue;
    const trusted = trustedBy(world.api.get('Secret', membersSecrets[port]));
    assert.ok(!trusted.some((id) => gone.includes(id)), `an old ${port} CA is trusted`);
  }
}
