import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { freePort } from '../../../test/support/network/ports.ts';
import { FlagValues } from '../../command-line/flag-values.ts';
import { processInput } from '../terminal/input.ts';
import { globalFlags } from './global-flags.ts';
import { useLocalCluster } from './local-cluster.ts';
import { Session } from './session.ts';

const from = process.cwd();
const folder = mkdtempSync(join(tmpdir(), 'local-cluster-'));
before(() => {
  mkdirSync(join(folder, '.etcd-ts'));
  process.chdir(folder);
});
after(() => {
  process.chdir(from);
  rmSync(folder, { recursive: true });
});

function record(status: object): void {
  writeFileSync('.etcd-ts/status.json', JSON.stringify({ cluster: 'c', ...status }));
}

function flagsWith(given: Readonly<Record<string, string>> = {}): FlagValues {
  const flags = new FlagValues(globalFlags);
  for (const flag of globalFlags) {
    const text = given[flag.name];
    if (text !== undefined) flags.set(flag, text);
  }
  return flags;
}

const endpoints = ['https://127.0.0.1:3000', 'https://127.0.0.1:3010'];
const secured = {
  phase: 'Healthy',
  endpoints,
  client: { cacert: '/ca', cert: '/cert', key: '/key', user: 'root', passwordFile: 'password' },
};

test("this folder's cluster and its credentials are the default", () => {
  writeFileSync('password', 'secret');
  record(secured);
  const flags = flagsWith();
  assert.equal(useLocalCluster(flags), undefined);
  assert.deepEqual(flags.list('endpoints'), endpoints);
  const told = ['cacert', 'cert', 'key', 'user', 'password'].map((name) => flags.text(name));
  assert.deepEqual(told, ['/ca', '/cert', '/key', 'root', 'secret']);
  assert.equal(flags.isGiven('endpoints'), false);
});

test('explicit flags win, and other endpoints never get the local password', () => {
  record(secured);
  const ann = flagsWith({ user: 'ann:hers', cacert: '/other' });
  useLocalCluster(ann);
  assert.deepEqual(ann.list('endpoints'), endpoints);
  const told = ['cacert', 'cert', 'user', 'password'].map((name) => ann.text(name));
  assert.deepEqual(told, ['/other', '', 'ann:hers', '']);
  const elsewhere = flagsWith({ endpoints: '127.0.0.1:1' });
  useLocalCluster(elsewhere);
  assert.deepEqual([elsewhere.text('cert'), elsewhere.text('password')], ['', '']);
});

test('a stopped local cluster causes a warning only before connecting elsewhere', async () => {
  const gone = { phase: 'Healthy', endpoints, pid: 2 ** 22 + 1, startTime: '1' };
  for (const status of [{ phase: 'Stopped', endpoints, pid: null }, gone]) {
    record({ ...status, command: 'etcd-ts up -f a.yaml', folder: '/some where' });
    const flags = flagsWith();
    const warning = useLocalCluster(flags);
    const complaints: string[] = [];
    const output = {
      lines: () => {},
      raw: () => {},
      complaint: (line: string) => complaints.push(line),
    };
    const surroundings = { environment: {}, output, input: processInput };
    const session = new Session(flags, surroundings, warning);
    await session.settings();
    assert.deepEqual(complaints, []);
    const address = `127.0.0.1:${await freePort()}`;
    await session.connect([address]);
    await session.connect([address]);
    session.close();
    assert.deepEqual(complaints, [
      'warning: the cluster c of this folder is stopped; to start it: ' +
        "cd '/some where' && etcd-ts up -f a.yaml",
    ]);
    assert.equal(useLocalCluster(flagsWith({ endpoints: address })), undefined);
  }
});

test('a truncated or foreign status file is ignored', () => {
  for (const text of ['', '{"phase":', 'null', '[]', '{}', '{"endpoints":7}']) {
    writeFileSync('.etcd-ts/status.json', text);
    const flags = flagsWith();
    assert.equal(useLocalCluster(flags), undefined, text);
    assert.deepEqual(flags.list('endpoints'), ['127.0.0.1:2379'], text);
  }
});
