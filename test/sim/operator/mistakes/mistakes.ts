/**
 * What an administrator can do to the objects of a production cluster. The list of objects is what
 * the operator has made. Every case must end at the spec with the best copy of the cluster's data
 * that is left, with no help but the manifests and the commands of the status, and without a port
 * or a login opening on the way.
 *
 * The model has limits. It:
 * - makes no TLS handshakes, and its stream stores every write at once (the stories and the model
 *   of backups cover those),
 * - is given the result of a takeover: the record, old claims and a Service (it has no foreign
 *   members),
 * - gives a restored claim its volume back, not an older snapshot (it follows one line of data),
 * - puts no StatefulSet or claim from before a later event back (a person who does that chooses
 *   the old data),
 * - lets a member that was put back open the ports of its old template (the operator can only
 *   replace it),
 * - lets a removed CA return with a copy of the whole namespace (nothing is left that knows of the
 *   removal),
 * - does not expect backups, their Jobs or a takeover's objects to come back (the operator does
 *   not make them from the manifest),
 * - lets a cluster start empty once every volume is gone (it must then warn, and its advice must
 *   restore the backup).
 */
import assert from 'node:assert/strict';
import { replaceCaAnnotation } from '../../../../src/operator/api/cluster/tls.ts';
import { annotationKeys, labelKeys } from '../../../../src/operator/resources/labels.ts';
import { traceOf } from '../rest.ts';
import { kubectl, overwrite, restore, secretText } from './administrator.ts';
import { Installation } from './installation.ts';
import type { Stored } from './kubernetes.ts';
import {
  firstPast,
  membersSecrets,
  objectsOf,
  type Production,
  settle,
  titleOf,
} from './production.ts';

type Change = {
  readonly name: string;
  readonly deleted?: readonly Stored[] | 'namespace';
  /** The volumes of these claims are gone for good. */
  readonly destroyed?: readonly Stored[] | 'all';
  /** What a runbook has a person do unasked. */
  readonly steps?: (installation: Installation) => Promise<void>;
  /** These are put back once the deletion has run its course. */
  readonly copies?: readonly Stored[];
};

export type Mistake = Change & { readonly isOperatorRunning: boolean };

/** The kinds that hold data, name it or back it up. */
const dataKinds = /^(EtcdCluster|EtcdBackup.*|StatefulSet|Pod|PersistentVolumeClaim)$/;

/**
 * After a later past, and unless `isAll`, there are no pairs, and single objects are only those of
 * `dataKinds`. The others are still deleted and put back by kind, and with the namespace.
 */
export function mistakesOf({ past, today, copies }: Production, isAll = false): readonly Mistake[] {
  const isWhole = isAll || past === firstPast;
  const paired = isWhole ? today : [];
  const pairs = paired.flatMap((first, at) =>
    paired.slice(at + 1).map((second) => [first, second]),
  );
  const bareClaims = today
    .filter(isClaim)
    .map((claim) => ({ ...claim, metadata: { name: claim.metadata?.name ?? '' } }));
  const changes: readonly Change[] = [
    ...groupsOf(today, isWhole).map(([name, deleted]) => ({ name: `delete ${name}`, deleted })),
    { name: 'delete the namespace', deleted: 'namespace' },
    {
      name: 'delete the namespace, and bind its volumes',
      deleted: 'namespace',
      copies: bareClaims,
    },
    {
      name: 'delete the claims and pods, and bind the volumes',
      deleted: today.filter(isClaimOrPod),
      copies: bareClaims,
    },
    ...disastersOf(today),
    ...Object.entries(copies).flatMap(([age, objects]) => puttingBack(age, objects, isWhole)),
    ...pairs.map((deleted) => ({
      name: `delete the pair ${deleted.map(titleOf).join(', ')}`,
      deleted,
    })),
  ];
  return changes.flatMap((change) => [
    { ...change, name: `after ${past}: ${change.name} / running`, isOperatorRunning: true },
    { ...change, name: `after ${past}: ${change.name} / stopped`, isOperatorRunning: false },
  ]);
}

/** The runbooks that no deletion of objects leads to. */
function disastersOf(today: readonly Stored[]): readonly Change[] {
  const memberOf = ({ metadata }: Stored) => metadata?.labels?.[labelKeys.member];
  const members = today.filter(({ kind }) => kind === 'StatefulSet').map(memberOf);
  const losing = (name: string, lost: readonly unknown[]): Change => {
    const deleted = today
      .filter((one) => isClaimOrPod(one) && lost.includes(memberOf(one)))
      .filter(({ metadata }) => !metadata?.labels?.[labelKeys.retained]);
    return { name, deleted, destroyed: deleted.filter(isClaim) };
  };
  return [
    losing('lose one volume', members.slice(0, 1)),
    losing('lose most volumes', members.slice(1)),
    losing('lose every volume', members),
    { name: 'delete the namespace, and lose its volumes', deleted: 'namespace', destroyed: 'all' },
    { name: 'leak the credentials', steps: replaceCredentials },
  ];
}

async function replaceCredentials(installation: Installation): Promise<void> {
  const { peer, client } = installation.status?.tlsAuthorities ?? {};
  const authorities = [peer?.trusted, client?.trusted].join();
  for (const line of [
    `kubectl annotate etcdcluster main ${replaceCaAnnotation}=${authorities}`,
    'kubectl delete secret main-root main-operator-user',
    'kubectl etcd reset-root main',
  ])
    await kubectl(installation, line);
}

function isClaim({ kind }: Stored): boolean {
  return kind === 'PersistentVolumeClaim';
}

function isClaimOrPod({ kind }: Stored): boolean {
  return kind === 'Pod' || kind === 'PersistentVolumeClaim';
}

/** Each object, and all of each kind. */
function groupsOf(
  objects: readonly Stored[],
  isWhole: boolean,
): readonly (readonly [string, readonly Stored[]])[] {
  const kinds = Map.groupBy(objects, ({ kind }) => `every ${kind}`);
  const singles = objects.filter(({ kind = '' }) => isWhole || dataKinds.test(kind));
  return [...Map.groupBy(singles, titleOf), ...[...kinds].filter(([, all]) => all.length > 1)];
}

function puttingBack(age: string, objects: readonly Stored[], isWhole: boolean): readonly Change[] {
  // A pod cannot be changed, and its StatefulSet makes the next one.
  const saved = objects.filter(({ kind }) => kind !== 'Pod');
  const groups = groupsOf(saved, isWhole);
  const overwritten = age === 'today' ? [] : [...groups, ['everything', saved] as const];
  return [
    ...overwritten.map(([name, copies]) => ({ name: `revert ${name} (${age})`, copies })),
    ...groups.map(([name, copies]) => ({
      name: `restore ${name} (${age})`,
      deleted: copies,
      copies,
    })),
    {
      name: `restore the claims once their pods are gone (${age})`,
      deleted: objects.filter(isClaimOrPod),
      copies: saved.filter(isClaim),
    },
    { name: `restore the namespace (${age})`, deleted: 'namespace', copies: saved },
  ];
}

/** Throws with the trace. Resolves to whether the administrator had to type a command. */
export async function runMistake(production: Production, mistake: Mistake): Promise<boolean> {
  const installation = new Installation(production.installation);
  const { api, world } = installation;
  const { deleted = [], destroyed = [], copies = [] } = mistake;
  const checkCas = judgeAccess(installation, production, mistake);
  try {
    if (mistake.isOperatorRunning) installation.startOperator();
    for (let step = 0; step < 2; step += 1) await installation.step();
    world.trace.push(`now: ${mistake.name}`);
    const volumes = api
      .all('PersistentVolume')
      .map(({ metadata }) => ({ spec: { volumeName: metadata?.name ?? '' } }));
    for (const claim of destroyed === 'all' ? volumes : destroyed) api.destroyVolume(claim);
    await mistake.steps?.(installation);
    for (let step = 0; step < 5; step += 1) {
      const targets = deleted === 'namespace' ? objectsOf(api) : step === 0 ? deleted : [];
      for (const object of targets) api.terminate(object);
      await installation.step(2_000);
    }
    for (const copy of copies) {
      world.ports.excuse(copy.metadata?.annotations?.[annotationKeys.templateHash]);
      (mistake.deleted ? restore : overwrite)(api, copy);
    }
    await installation.step();
    installation.startOperator();
    await settle(installation, production.today.filter(isAlwaysThere));
    if (world.cluster.spec.tls?.client) checkCas();
    return world.trace.some((line) => line.startsWith('person:'));
  } catch (cause) {
    const [what] = (cause as Error).message.split('\n');
    throw new Error(`${mistake.name}: ${what}\n${traceOf(world)}`, { cause });
  } finally {
    installation.stopOperator();
  }
}

/**
 * A member may be replaced by one of another name. A backup that was deleted is not made again, nor
 * are a takeover's record and the objects of the installation that it took over.
 */
function isAlwaysThere({ kind, metadata }: Stored): boolean {
  const isOld = /old|takeover/.test(metadata?.name ?? '');
  return !metadata?.labels?.[labelKeys.member] && kind !== 'EtcdBackup' && kind !== 'Job' && !isOld;
}

/**
 * The world judges ports and logins; this adds users and CAs. Returns the check of the CAs, which
 * applies only at the end where the administrator has put a removed one back.
 */
function judgeAccess(
  { api, world, checks }: Installation,
  { removedCas }: Production,
  { deleted, copies = [] }: Mistake,
): () => void {
  const restored = copies.map(({ metadata }) => metadata?.name);
  // Nothing is left that knows of the removal.
  const isForgotten = deleted === 'namespace' && restored.includes('main-peer-ca');
  const checkCas = (names = membersSecrets): void => {
    for (const name of isForgotten ? [] : names) {
      const bundle = secretText(api, name, 'ca.crt');
      assert.ok(!removedCas.some((ca) => bundle.includes(ca)), `${name} trusts a removed CA`);
    }
  };
  checks.push(() => {
    assert.ok(!world.auth.users.has('former'), 'a removed user is back');
    checkCas(membersSecrets.filter((name) => !restored.includes(name)));
  });
  return checkCas;
}
