/** One case on a new cluster, and what the applications saw of it. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ServerKind } from '../../support/processes/member-process.ts';
import { until } from '../../support/until.ts';
import { startOperator } from '../pod/operator.ts';
import { type Application, hasStarted, nameOf, startApplications } from './applications.ts';
import type { RideCase } from './cases.ts';
import { RideCluster } from './cluster.ts';
import { deadLeaseMsMax } from './expectations.ts';
import type { Scene } from './faults.ts';
import { Firewall } from './firewall.ts';
import { type Observations, type Outcome, outcomeOf } from './outcome.ts';
import { Service } from './service.ts';
import { Witness } from './witness.ts';

/** The time before the fault has three such parts, with the compaction in the middle. */
const calmPartMs = 500;
/** The quiet applications get their event after this share of the trial, and have the rest. */
const quietShare = 0.6;

/** The folder takes the logs of members and applications. */
export async function runTrial(
  kind: ServerKind,
  rideCase: RideCase,
  folder: string,
): Promise<readonly Outcome[]> {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  await using cluster = new RideCluster(folder);
  await cluster.addMembers(kind);
  const ports = cluster.nodes.map((node) => node.ports);
  using firewall = new Firewall(ports);
  await cluster.start();
  await cluster.makeLeader('leader');
  using service = new Service(ports);
  await until('the Service has every member', () => service.isWhole);

  await using running = new AsyncDisposableStack();
  const witness = new Witness(cluster);
  await witness.takeStandbysLocks();
  running.use(witness.beat());
  if (rideCase.hasOperator && kind === 'etcd-ts') {
    await startOperator(await cluster.operatorAccess(), running);
  }
  const applications = startApplications(cluster, service, rideCase);
  for (const { journal } of applications) {
    running.defer(() => writeFileSync(join(folder, `${journal.name}.log`), journal.toString()));
    running.use(journal);
  }
  await Promise.all(applications.map(hasStarted));
  service.balance();
  const { cpus, victim = 'leader' } = rideCase;
  if (cpus !== undefined) for (const { machine } of cluster.nodes) machine.limitCpus(cpus);

  const scene = { cluster, firewall, service, running, victim: cluster.node(victim) };
  const seen = await observe(rideCase, scene, witness, applications);
  writeFileSync(join(folder, 'observations.json'), JSON.stringify(seen, null, 2));
  return applications.map((application) => outcomeOf(application, seen));
}

async function observe(
  { fault, seconds, losesQuorum }: RideCase,
  scene: Scene,
  witness: Witness,
  applications: readonly Application[],
): Promise<Observations> {
  // The load of the start may have caused an election.
  await scene.cluster.makeLeader('leader');
  const calmFromMs = Date.now();
  await sleep(calmPartMs);
  await witness.compact(calmPartMs);
  await sleep(calmPartMs);

  const keysBefore = await witness.lockKeys();
  const deadName = nameOf('dead', 'witness');
  const isOfDead = (key: string): boolean => key.includes(`/${deadName}/`);
  if (!keysBefore.some(isOfDead)) throw new Error(`${deadName} lost its lease while it lived`);
  for (const { kind, journal } of applications) if (kind === 'dead') journal[Symbol.dispose]();

  const faultMs = Date.now();
  await fault(scene);
  const causedMs = Date.now();
  const deadLeaseEndMs = witness.leaseEndMs(deadName, AbortSignal.timeout(deadLeaseMsMax));
  const endMs = causedMs + 1_000 * seconds;
  await sleep(1_000 * seconds * quietShare);
  witness.endQuiet();
  await sleep(endMs - Date.now());
  const keysAfter = new Set(await witness.lockKeys());
  return {
    calmFromMs,
    faultMs,
    waitsFromMs: losesQuorum ? causedMs : faultMs,
    endMs,
    goneKeys: keysBefore.filter((key) => !keysAfter.has(key) && !isOfDead(key)),
    deadLeaseMs: (await deadLeaseEndMs) - causedMs,
  };
}
