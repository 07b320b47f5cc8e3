/** What a person waits for: a hash, a list of all keys, a backup, a restore and a new member. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import {
  decodeMemberAddResponse,
  encodeMemberAddRequest,
  encodeMemberPromoteRequest,
  encodeMemberRemoveRequest,
} from '../../../src/proto/generated/etcdserverpb.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { freePort } from '../../support/network/ports.ts';
import { MemberProcess } from '../../support/processes/member-process.ts';
import { peerProgram } from '../../support/processes/peers.ts';
import { SmallVolume, type VolumeSpeed } from '../../support/storage/small-volume.ts';
import { keyAt } from '../keyspace.ts';
import { type Figures, keysAt, type Scenario, withKeys } from '../scenario.ts';
import type { Target } from '../target.ts';

const run = (...[program, ...words]: readonly [string, ...string[]]) =>
  promisify(execFile)(program, words, { maxBuffer: 2 ** 30, encoding: 'buffer' });

/** `folder` is empty, and on the disk that the row is about. */
type Trial = { readonly target: Target; readonly keys: number; readonly folder: string };
type Wait = { readonly name: string; readonly title: string; run(trial: Trial): Promise<Figures> };

const smallDisk: VolumeSpeed = { writes: 120, megabytes: 25 };
const startMsMax = 120_000;

async function timed(work: () => Promise<unknown>): Promise<Figures> {
  const startMs = performance.now();
  await work();
  return { seconds: (performance.now() - startMs) / 1_000 };
}

/** Repeats a change of members, which both servers refuse until the cluster is ready for it. */
async function changeMembers(target: Target, method: string, request: Uint8Array) {
  const path = `/etcdserverpb.Cluster/${method}`;
  for (const endMs = performance.now() + startMsMax; ; await sleep(20)) {
    try {
      return await target.client.call(path, request, (bytes) => Buffer.from(bytes));
    } catch (error) {
      if (performance.now() > endMs) throw error;
    }
  }
}

async function newMember({ target, folder }: Trial): Promise<MemberProcess> {
  return new MemberProcess({
    ...(target.members[0] as MemberProcess).config,
    name: 'new',
    dataDir: join(folder, 'new'),
    logPath: join(target.folder, 'new.log'),
    clientPort: await freePort(),
    peerPort: await freePort(),
  });
}

/** Resolves when the member has answered a linearizable read of the last key. */
async function readLastKey(member: MemberProcess, keys: number): Promise<void> {
  const client = new EtcdClient(member.endpoint, startMsMax);
  try {
    const { count } = await client.range({ key: keyAt(keys - 1) });
    if (count !== 1) throw new Error('the new member lacks the last key');
  } finally {
    client.close();
  }
}

/** Each server's own command makes the backup, and its path is returned. */
async function backUp({ target: { contender, endpoint }, folder }: Trial): Promise<string> {
  const file = join(folder, 'snapshot.db');
  if (contender.launcher === undefined) {
    await run(peerProgram('etcdctl'), `--endpoints=${endpoint}`, 'snapshot', 'save', file);
    return file;
  }
  await run(contender.launcher, 'backup', 'save', `--endpoints=${endpoint}`, folder);
  return folder;
}

const hash: Wait = {
  name: 'hash',
  title: 'HashKV',
  run: ({ target }) => timed(() => target.client.hashKv(0)),
};

const getAll: Wait = {
  name: 'get',
  title: 'the command line gets all keys',
  run: ({ target: { contender, endpoint }, keys }) =>
    timed(async () => {
      const words = [`--endpoints=${endpoint}`, '--command-timeout=60s', 'get', '--prefix', ''];
      const { stdout } = await (contender.launcher === undefined
        ? run(peerProgram('etcdctl'), ...words)
        : run(contender.launcher, 'ctl', ...words));
      if (stdout.length < keys * 256) throw new Error(`only ${stdout.length} bytes were printed`);
    }),
};

const backup: Wait = {
  name: 'backup',
  title: 'a backup',
  run: (trial) => timed(() => backUp(trial)),
};

const serve: Wait = {
  name: 'serve',
  title: 'from a backup to the first answer',
  run: async (trial) => {
    const { target, keys } = trial;
    const { launcher } = target.contender;
    const saved = await backUp({ ...trial, folder: mkdtempSync(join(target.folder, 'saved-')) });
    const member = await newMember(trial);
    const cluster = `${member.name}=${member.peerUrl}`;
    const words = [
      saved,
      `--data-dir=${member.config.dataDir}`,
      `--name=${member.name}`,
      `--initial-cluster=${cluster}`,
      `--initial-advertise-peer-urls=${member.peerUrl}`,
    ];
    try {
      return await timed(async () => {
        await (launcher === undefined
          ? run(peerProgram('etcdutl'), 'snapshot', 'restore', ...words)
          : run(launcher, 'backup', 'restore', ...words));
        member.start(cluster, 'new');
        await member.ready(startMsMax);
        await readLastKey(member, keys);
      });
    } finally {
      await member.kill('SIGKILL');
    }
  },
};

const successor: Wait = {
  name: 'join',
  title: 'a new member, until it votes and answers',
  run: async (trial) => {
    const { target, keys } = trial;
    const member = await newMember(trial);
    const request = encodeMemberAddRequest({ peerURLs: [member.peerUrl], isLearner: true });
    const added = decodeMemberAddResponse(await changeMembers(target, 'MemberAdd', request));
    const ID = added.member?.ID ?? 0n;
    const cluster = [...target.members, member].map((one) => `${one.name}=${one.peerUrl}`);
    try {
      const figures = await timed(async () => {
        member.start(cluster.join(), 'existing');
        await changeMembers(target, 'MemberPromote', encodeMemberPromoteRequest({ ID }));
        await member.ready(startMsMax);
        await readLastKey(member, keys);
      });
      await changeMembers(target, 'MemberRemove', encodeMemberRemoveRequest({ ID }));
      return figures;
    } finally {
      await member.kill('SIGKILL');
    }
  },
};

export const waitScenarios: readonly Scenario[] = [5_000, 300_000].flatMap((keys) => {
  const server = withKeys(keys);
  const row = (wait: Wait, speed?: VolumeSpeed): Scenario => ({
    name: `wait-${keys}-${speed ? 'slow-' : ''}${wait.name}`,
    title: `${keys.toLocaleString('en')} keys: ${wait.title}${speed ? ', on a small disk' : ''}`,
    table: 'waits',
    server,
    needsVolumes: speed !== undefined,
    run: async (target, scale) => {
      const volume = speed && new SmallVolume();
      if (speed) volume?.limit(speed);
      const folder = mkdtempSync(join(volume?.folder ?? target.folder, 'wait-'));
      try {
        return await wait.run({ target, keys: keysAt(scale, keys), folder });
      } finally {
        rmSync(folder, { recursive: true });
        volume?.remove();
      }
    },
  });
  const onFastDisk = [hash, getAll, backup, serve, successor].map((wait) => row(wait));
  return [...onFastDisk, row(serve, smallDisk), row(successor, smallDisk)];
});
