/** An application in a pod, with etcd's Go client, a mounted connection Secret, a lock and a watch. */
import assert from 'node:assert/strict';
import { copyFileSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { effects } from '../clients/application/guide.ts';
import { Journal } from '../clients/application/journal.ts';
import { etcdTs } from '../support/processes/launcher.ts';
import { missingPeers, peerProgram } from '../support/processes/peers.ts';
import { applyManifest, command, kubectl, missingLoader } from './kubernetes.ts';
import type { TestedCluster } from './tested-cluster.ts';

const image = 'localhost/application:e2e';
const loginTimeout = 'etcdserver: request timed out';

export const missingApplication = missingLoader || missingPeers('client-application');

/** For a cluster's spec. A stall of the test's machine must cause no election. */
export const patientMembers = {
  etcdOptions: ['--heartbeat-interval=500', '--election-timeout=5000'],
};

/** Runs a command of the kubectl plugin. */
export function kubectlEtcd({ namespace }: TestedCluster, ...args: readonly string[]) {
  return command(join(etcdTs, '../kubectl-etcd'), '-n', namespace, ...args);
}

async function loadImage(): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'application-'));
  copyFileSync(peerProgram('client-application'), join(folder.path, 'application'));
  await command('test/e2e/folder-image.sh', image, folder.path, '/application');
}

export class Application {
  /** A second application in a namespace needs another one. */
  podPrefix = 'app';
  /** Go's client then ends a watch whose login finds no quorum, also on etcd. */
  hasPassword = false;
  /** If set, it runs in that namespace, and mounts that copy of its Secret. */
  copy: { readonly namespace: string; readonly name: string } | undefined;
  readonly #cluster: TestedCluster;
  readonly #flags: readonly string[];
  /** One for each pod that it has had. */
  readonly #journals: Journal[] = [];
  #judgedUntilMs = 0;

  constructor(cluster: TestedCluster, ...flags: readonly string[]) {
    this.#cluster = cluster;
    this.#flags = ['-timeout=15s', '-lease-seconds=30', '-add-watches', ...flags];
    after(() => {
      for (const journal of this.#journals) journal[Symbol.dispose]();
    });
  }

  /** That of the newest pod, whose name it has. */
  get journal(): Journal {
    return this.#journals.at(-1) ?? assert.fail('the application has not been started');
  }

  /** Gives the nodes its image, and declares the role `app` for its users. */
  async install(): Promise<void> {
    await loadImage();
    const permissions = [{ prefix: '/app/', access: 'ReadWrite' }];
    await this.#cluster.declare('EtcdRole', 'app', { permissions });
  }

  /** Starts a pod with that user's Secret and then deletes the previous one, as a Deployment does. */
  async rollOut(user: string): Promise<void> {
    const previous = this.#journals.at(-1);
    const name = `${this.podPrefix}-${this.#journals.length + 1}`;
    const here = ['-n', (this.copy ?? this.#cluster).namespace];
    const ready = ['--for=condition=Ready', '--timeout=5m'];
    await kubectl('wait', '-n', this.#cluster.namespace, `etcduser/${user}`, ...ready);
    await applyManifest(this.#pod(name, user));
    await kubectl('wait', ...here, `pod/${name}`, ...ready);
    this.#journals.push(new Journal(name, 'kubectl', ['logs', ...here, '--follow', name]));
    await this.journal.works();
    if (previous !== undefined) await kubectl('delete', 'pod', ...here, previous.name);
  }

  /**
   * Runs an operation, and asserts its row of the guide's table. The time since the previous one
   * counts too, so that no failure goes unjudged. Returns a line for the report.
   */
  async through(operation: string, run: () => Promise<unknown>): Promise<string> {
    const row = effects.get(operation) ?? assert.fail(`the guide has no row "${operation}"`);
    const podsBefore = this.#journals.length;
    await run();
    await this.journal.works();
    const harms = this.#journals.map((journal) => journal.harm(this.#judgedUntilMs));
    this.#judgedUntilMs = Date.now();
    const failedCalls = harms.flatMap((harm) => harm.failedCalls);
    const hasLostLock = harms.some(({ locksLost }) => locksLost > 0);
    const watchEnds = harms.flatMap((harm) => harm.watchEnds);
    const hasTimedOut = this.hasPassword && row.mayLoseLock && watchEnds[0] === loginTimeout;
    assert.deepEqual(
      {
        failedCalls,
        hasLostLock,
        watchEnds,
        hasMissedEvents: harms.some(({ eventsOutOfStep }) => eventsOutOfStep > 0),
        restarts: this.#journals.length - podsBefore,
      },
      {
        failedCalls: row.mayFailCalls ? failedCalls : [],
        hasLostLock: row.mayLoseLock && hasLostLock,
        watchEnds: hasTimedOut
          ? [loginTimeout, ...row.watchEnds].slice(0, watchEnds.length)
          : row.watchEnds,
        hasMissedEvents: false,
        restarts: row.restarts,
      },
    );
    return `${failedCalls.length} calls failed, and the lock was ${hasLostLock ? 'lost' : 'kept'}`;
  }

  #pod(name: string, user: string): object {
    const container = {
      name: 'app',
      image,
      args: [`-name=${name}`, `-watch=/app/data/${name}`, ...this.#flags],
      volumeMounts: [{ name: 'etcd', mountPath: '/etc/etcd', readOnly: true }],
      securityContext: {
        runAsNonRoot: true,
        runAsUser: 1_000,
        allowPrivilegeEscalation: false,
        capabilities: { drop: ['ALL'] },
        seccompProfile: { type: 'RuntimeDefault' },
      },
    };
    const { namespace } = this.copy ?? this.#cluster;
    const secretName = this.copy?.name ?? `${this.#cluster.name}-${user}-connection`;
    return {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { namespace, name, labels: { app: 'application' } },
      spec: {
        restartPolicy: 'Never',
        containers: [container],
        volumes: [{ name: 'etcd', secret: { secretName } }],
      },
    };
  }
}
