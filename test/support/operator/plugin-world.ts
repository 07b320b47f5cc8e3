/** Runs `kubectl etcd` against an API server in memory. */
import { mock } from 'node:test';
import { processInput } from '../../../src/command-support/terminal/input.ts';
import type { StoredObject } from '../../../src/kubectl/cluster.ts';
import type { Kubernetes } from '../../../src/kubectl/command.ts';
import { runPluginIn } from '../../../src/kubectl/plugin.ts';
import { KubernetesError } from '../../../src/operator/kubernetes-client/kubernetes-client.ts';
import { resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { ManualClock } from '../manual-clock.ts';
import { FakeApiServer } from './fake-api-server.ts';
import { clusterOf, startMs } from './operator-fixtures.ts';
import { formed, run } from './reconcile-rows.ts';

export const main = { namespace: 'db', name: 'main' };
export const healthy = run(clusterOf({}, formed), {
  'main-0': {},
  'main-1': {},
  'main-2': {},
}).status;
export const destination = { pvc: { claimName: 'backups' } };
export const quorumLoss = {
  phase: 'WaitingForConfirmation',
  confirmation: 'abc',
  survivor: 'main-1',
  revision: 7,
  lostMembers: ['main-0'],
};
export const stalled = (reason: string) => ({
  conditions: [{ type: 'Stalled', status: 'True', reason, message: 'it is broken' }],
});
export const refuse = (code: number) => () => {
  throw new KubernetesError(code, '', `answer ${code}`);
};

/** A namespace with one cluster and one backup, and no operator. Waiting takes no time. */
export function world(spec: object = {}, status: object = {}, annotations = {}) {
  const api = Object.assign(new FakeApiServer(), {
    log: async (_pod: object, _query: Record<string, string>) => '',
  });
  const put = (kind: keyof typeof resources, name: string, fields: object, metadata = {}) =>
    api.store(resources[kind], { metadata: { ...main, name, ...metadata }, ...fields });
  put('etcdCluster', 'main', { spec, status: { ...healthy, ...status } }, { annotations });
  put('etcdBackup', 'good', {
    spec: { clusterRef: 'main', destination },
    status: { phase: 'Completed' },
  });
  const specOf = async (kind: keyof typeof resources = 'etcdCluster', name = 'main') =>
    (await api.get<StoredObject>(resources[kind], { ...main, name }))?.spec;
  const exec = mock.fn(
    async (_pod: string, _command: readonly string[], _input: string, _options?: object) => '',
  );
  /** `onWait` runs whenever the plugin waits, and `stopAsked` stands for Ctrl-C. */
  const hooks = { onWait: async (_ms: number) => {}, stopAsked: () => new Promise<void>(() => {}) };
  /** A test may replace these ways into the pods. */
  const pods: Pick<Kubernetes, 'forward' | 'execStream'> = { forward: refuse(403) };
  /** Resolves to the exit code and all output. With an `answer` there is a terminal. */
  const plugin = async (line: string, answer?: string): Promise<string> => {
    const said: unknown[] = [];
    const clock = new ManualClock(startMs);
    clock.after = async (ms) => {
      clock.advance(ms);
      await hooks.onWait(ms);
    };
    const write = (text: unknown) => void said.push(text);
    const output = {
      lines: (all: Iterable<unknown>) => void said.push(...all),
      raw: write,
      complaint: write,
    };
    const input = { ...processInput, line: () => answer };
    const [isInteractive, { stopAsked }] = [answer !== undefined, hooks];
    const terminal = { output, input, clock, environment: {}, isInteractive, stopAsked };
    const open = async () => ({ api, namespace: 'db', context: 'lab', exec, ...pods });
    return `${await runPluginIn(terminal, open, line.split(' '))} ${said.join('\n')}`;
  };
  return { api, put, plugin, specOf, exec, hooks, pods };
}
