/**
 * Every loss of docs/recovery.md, in a cluster with TLS and users. The operator is restarted before
 * each pass, so it never has a token while there is no leader. A user types what the status says.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CertificateWorld } from '../../../../test/support/operator/certificate-world.ts';
import { LoginModel, loginKinds } from '../../../../test/support/operator/login-model.ts';
import {
  clusterOf,
  inputOf,
  startMs,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { World } from '../../../../test/support/operator/operator-world.ts';
import { seededRandom } from '../../../base/random.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { Observed, ObservedInstance } from '../../core/observed.ts';
import { reconcile } from '../../core/reconcile.ts';

const secured = { tls: {}, auth: { enabled: true }, maintenance: { nospace: 'Remediate' } };
const made = new CertificateWorld(clusterOf(secured));
while (made.pass() !== '');

type Loss = {
  readonly size?: number;
  readonly cause: (loop: Loop) => void;
  /** How many of the former members are members afterwards. */
  readonly staying: number;
  /** The last words of the commands that the user had to type. */
  readonly typed?: readonly string[];
};

const recovery = ['recover-quorum', 'accept-data-loss'];
const waiting = (reason: string) => ({ state: 'waiting', reason }) as const;

const losses: Readonly<Record<string, Loss>> = {
  'a volume is gone': { staying: 2, cause: ({ world }) => world.loseVolume('main-1') },
  'a volume is empty': { staying: 2, cause: ({ world }) => world.emptyVolume('main-1') },
  'a volume is unreadable': {
    staying: 2,
    cause: (loop) => loop.stop('main-1', { restartCount: 3, lastOutput: 'MDB_CORRUPTED' }),
  },
  'a node is gone with its volume': {
    staying: 2,
    cause: (loop) => {
      loop.stop('main-1', { container: waiting('Unschedulable') }, 'node-b');
    },
  },
  'a member crashes at every start': {
    staying: 2,
    cause: (loop) => {
      const container = waiting('CrashLoopBackOff');
      loop.stop('main-1', { container, restartCount: 3, message: 'back-off 40s restarting' });
    },
  },
  'one store differs from the others': { staying: 2, cause: (loop) => loop.corrupt('main-1') },
  'all claims are deleted': { staying: 0, cause: ({ world }) => world.deleteClaims() },
  'all nodes restart': { staying: 3, cause: (loop) => loop.lose() },
  'most volumes are gone': {
    ...{ staying: 1, typed: recovery },
    cause: (loop) => loop.lose('main-0', 'main-2'),
  },
  'most volumes are gone with their StatefulSets': {
    ...{ staying: 1, typed: recovery },
    cause: (loop) => {
      loop.lose('main-0', 'main-2');
      for (const name of ['main-0', 'main-2']) loop.world.deleteWorkload(name);
    },
  },
  'most volumes are gone, and one of two survivors is behind': {
    ...{ size: 5, staying: 1, typed: recovery },
    cause: (loop) => {
      loop.lose('main-0', 'main-2', 'main-3');
      const behind = loop.world.volumes.get('main-1') ?? assert.fail('it has no volume');
      behind.index -= 2;
    },
  },
  'most volumes are gone, and a survivor is silent': {
    ...{ size: 5, staying: 1, typed: ['retained', ...recovery] },
    cause: (loop) => {
      loop.lose('main-0', 'main-2', 'main-3');
      loop.world.tick();
      loop.stop('main-4', { container: waiting('ContainerCreating') });
    },
  },
  'every volume is gone': {
    staying: 0,
    cause: (loop) => {
      loop.lose('main-0', 'main-1', 'main-2');
      const source = { destination: { s3: { bucket: 'backups' } }, name: 'good' };
      const replaces = loop.cluster.status?.clusterID;
      loop.edit({ restore: { ...source, replaces, serviceAccountName: 'saver' } });
    },
  },
};

for (const [name, { size = 3, cause, staying, typed = [] }] of Object.entries(losses)) {
  test(`a cluster with TLS and users comes back when ${name}`, () => {
    // The kind of login matters only while the verdict on a lost quorum is due.
    for (const kind of typed.length > 0 ? loginKinds : loginKinds.slice(0, 1)) {
      const loop = new Loop(size, new LoginModel(kind));
      const { world } = loop;
      loop.settle();
      const before = world.members.map(({ id }) => id);
      cause(loop);
      loop.settle();
      const { members } = world;
      assert.deepEqual(
        {
          ready: loop.cluster.status?.ready,
          staying: members.filter(({ id }) => before.includes(id)).length,
          isSecured: members.every(({ peerUrl }) => peerUrl.startsWith('https:')),
          typed: [...loop.typed],
          violations: world.violations,
        },
        { ready: `${size}/${size}`, staying, isSecured: true, typed, violations: [] },
        kind,
      );
    }
  });
}

class Loop {
  readonly world: World;
  readonly typed = new Set<string>();
  cluster: EtcdCluster;
  readonly #logins: LoginModel;
  #nowMs = startMs;
  /** Adds the symptoms that the world does not model. */
  #show = (observed: Observed): Observed => observed;
  #isAlarmed = false;

  constructor(size: number, logins: LoginModel) {
    this.#logins = logins;
    this.cluster = clusterOf({ size, ...secured });
    this.world = new World(this.cluster, seededRandom(1));
    this.world.tls = { secrets: [...made.secrets.values()], managed: undefined };
  }

  edit(more: object): void {
    const { spec } = clusterOf({ size: this.cluster.spec.size, ...secured, ...more });
    this.cluster = { ...this.cluster, spec };
    this.world.cluster = this.cluster;
  }

  /** Every process ends, and these members lose their volumes. */
  lose(...names: readonly string[]): void {
    for (const name of [...this.world.instances.keys()]) this.world.kill(name);
    for (const name of names) this.world.loseVolume(name);
  }

  /** The member's process does not run again in this pod. */
  stop(name: string, symptoms: Partial<ObservedInstance>, lostNode = ''): void {
    const instance = this.world.instances.get(name) ?? assert.fail('it has no pod');
    const volumeId = this.world.volumes.get(name)?.id ?? '';
    const matchFields = [{ key: 'metadata.name', operator: 'In', values: [lostNode] }];
    Object.assign(instance, { exited: true, memberId: 0n });
    this.#show = ({ instances, ...rest }) => ({
      ...rest,
      instances: instances.map((one) => (one.uid === instance.uid ? { ...one, ...symptoms } : one)),
      ...(lostNode && {
        nodes: new Map(),
        volumeAffinities: new Map([[volumeId, [{ matchFields }]]]),
      }),
    });
  }

  corrupt(name: string): void {
    const id = this.world.instances.get(name)?.memberId;
    this.#isAlarmed = true;
    this.#show = (observed) => ({
      ...observed,
      views: observed.views.map((view) => {
        if (view.kind !== 'reported' || !this.#isAlarmed) return view;
        const store = view.report.memberId === id ? 'alone' : 'as-the-others';
        const errors = [`memberID:${id} alarm:CORRUPT`];
        return { ...view, report: { ...view.report, store, errors } };
      }),
    });
  }

  settle(): void {
    for (let pass = 0; pass < 300; pass += 1) {
      this.#nowMs += 5_000;
      this.world.tick();
      this.#logins.restartOperator();
      const observed = this.#logins.seen(this.#show(this.world.observe(() => false)));
      const { status, actions } = reconcile(inputOf(this.cluster, observed, this.#nowMs));
      this.cluster = { ...this.cluster, status };
      assert.ok(status.conditions.every(({ reason }) => reason !== 'OperatorRefused'));
      if (actions.some(({ kind }) => kind === 'disarm-corrupt')) this.#isAlarmed = false;
      actions.every((action) => this.world.execute(action));
      const isAsked = this.#type(status.conditions.map(({ message }) => message).join('\n'));
      if (status.phase === 'Healthy' && !isAsked && !this.#isAlarmed) return;
    }
    assert.fail(`it does not settle: ${JSON.stringify(this.cluster.status?.conditions)}`);
  }

  /** Runs the first command in these messages; false if there is none. */
  #type(messages: string): boolean {
    const [, name = '', key, value = ''] =
      /kubectl (?:annotate|label) .* (?:data-)?(\S+) etcd-ts\.dev\/(\S+)=(\w+)$/m.exec(messages) ??
      [];
    if (key === undefined) return false;
    this.typed.add(key);
    const { metadata } = this.cluster;
    const annotations = { ...metadata.annotations, [`etcd-ts.dev/${key}`]: value };
    if (key === 'retained') this.world.setAside(name);
    else this.cluster = { ...this.cluster, metadata: { ...metadata, annotations } };
    return true;
  }
}
