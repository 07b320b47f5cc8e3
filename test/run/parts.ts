/**
 * The parts of the release check (docs/internals/release-check.md). Each must end within 45 minutes
 * on two cores.
 */
import { execFileSync } from 'node:child_process';
import { availableParallelism } from 'node:os';
import type { Suite } from './suite.ts';
import { ciSuites, longSuites, testSuites } from './tiers.ts';

export type Part = Pick<Suite, 'name' | 'shows'> & { readonly suites: readonly Suite[] };

/** The long suites of each part. The hosted workflow installs kind for those that begin with k8s. */
export const longSuitesByPart = {
  'server-sim': ['sim', 'sim-backups', 'sim-replica'],
  'operator-sim': ['sim-pairs', 'sim-mistakes', 'sim-operator'],
  upstream: ['upstream'],
  etcd: ['differential', 'certificates', 'ctl', 'mixed', 'older-etcd', 'lease-checkpoints'],
  data: ['fuzz', 'damage', 'data', 'upgrade', 'backup', 'replica'],
  'replica-faults': ['replica-faults'],
  clients: ['clients', 'call-ends', 'interop', 'h2spec', 'browser', 'package', 'dockerfile'],
  load: ['faults', 'memory-limit', 'ride', 'slow-links', 'stable-leader', 'bystander'],
  operator: ['alerts', 'kubeconfigs', 'schema', 'up', 'fleet'],
  'k8s-core': ['e2e-install', 'e2e-operator'],
  'k8s-applications': ['e2e-monitoring', 'e2e-applications', 'e2e-credentials', 'e2e-kubectl'],
  'k8s-security': ['e2e-security', 'e2e-cert-manager', 'e2e-tenant', 'e2e-webhook'],
  'k8s-backup': ['e2e-backup', 'e2e-production', 'e2e-shared-store'],
  'k8s-recovery': ['e2e-losses', 'e2e-runbooks', 'e2e-way-back'],
  'k8s-sites': ['e2e-standby', 'e2e-lost-site'],
  'k8s-nodes': ['e2e-nodes', 'e2e-control-plane', 'e2e-rollback'],
  'k8s-platforms': ['e2e-1.30', 'e2e-1.35', 'e2e-ipv6', 'e2e-takeover'],
  'k8s-lab': ['apiserver', 'small-disk', 'e2e-disks', 'e2e-outages'],
};

/** The long suites that no release waits for, each with the suites of a part that keep its claim. */
export const nightlySuites: Readonly<Record<string, readonly string[]>> = {
  // These run more rounds of the same tests.
  rounds: ['unit', 'seeds'],
  crash: ['crash'],
  'power-loss': ['power-loss', 'unit', 'seeds'],
  // These are shortened measurements, which also compare hashes and look for lost writes.
  age: ['differential', 'crash', 'data'],
  'round-trip': ['data', 'backup'],
  soak: ['crash', 'bystander', 'backup'],
  // The run with IPv6 has the same story and version.
  'e2e-1.37': ['e2e-ipv6'],
  // These claim nothing about the product.
  'e2e-by-hand': [],
  bench: [],
  failover: [],
  lab: [],
};

export const parts: readonly Part[] = [
  {
    name: 'quick',
    shows: 'All of .ci/run',
    suites: [...testSuites, ...ciSuites].map((one) => seeded(one, '20261123')),
  },
  ...Object.entries(longSuitesByPart).map(([name, names]) => {
    const suites = names.map(releaseFormOf);
    const shows = `The long suites ${names.join(' ')}`;
    return { name, shows, suites: name.endsWith('-sim') ? [sideBySide(name, suites)] : suites };
  }),
];

/** The commit that a pass counts for, or undefined if the checkout differs from it. */
export function cleanCommit(root: string): string | undefined {
  const git = (...args: readonly string[]): string =>
    execFileSync('git', args, { cwd: root, encoding: 'utf8' }).trimEnd();
  const isClean = git('status', '--porcelain', '--untracked-files=normal') === '';
  return isClean ? git('rev-parse', '--short=12', 'HEAD') : undefined;
}

/** tools/release.sh looks for the line of a pass in the tag's message. */
export function closingLine(
  part: string,
  ran: {
    readonly hasPassed: boolean;
    readonly hasSkipped: boolean;
    readonly commitBefore: string | undefined;
    readonly commitAfter: string | undefined;
    readonly seconds: number;
  },
): string {
  const time = `in ${(ran.seconds / 60).toFixed(1)} minutes`;
  if (!ran.hasPassed) return `${part} failed ${time}`;
  if (ran.hasSkipped) return `${part} passed ${time}, but not for a tag: it skipped tests`;
  if (ran.commitBefore === undefined || ran.commitBefore !== ran.commitAfter)
    return `${part} passed ${time}, but not for a tag: the checkout was not one clean commit`;
  return `${part} passed at ${ran.commitBefore} ${time}`;
}

function releaseFormOf(name: string): Suite {
  const suite = longSuites.find((one) => one.name === name);
  if (suite === undefined) throw new Error(`there is no long suite ${name}`);
  // With the seed of `quick`, the first rounds would repeat that part's.
  return seeded({ ...suite, ...suite.inRelease }, '20261230');
}

function seeded(suite: Suite, seed: string): Suite {
  return { ...suite, env: { DEFAULT_SEED: seed, ...suite.env } };
}

/** A simulation uses one processor and a clock of its own, so others beside it cannot fail it. */
function sideBySide(name: string, simulations: readonly Suite[]): Suite {
  const commands = simulations.flatMap((suite) => suite.commands ?? []);
  return { name, commands, atOnce: Math.min(8, availableParallelism()) };
}
