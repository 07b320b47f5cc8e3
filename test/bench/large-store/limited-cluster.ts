import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { readIfThere } from '../../../src/base/system/read-if-there.ts';
import type { StatusResponse } from '../../../src/proto/generated/etcdserverpb.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { freePort } from '../../support/network/ports.ts';
import { kindUnderTest, MemberProcess } from '../../support/processes/member-process.ts';
import { MemoryGroup } from '../../support/processes/memory-group.ts';
import { peerProgram } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';

/** Only a hang takes this long. */
export const stepMsMax = 3_600_000;
const patient = { limitMs: stepMsMax, pauseMs: 250 };
/** The quota of a volume of 20Gi, and the operator's other settings. */
const flags = [`--quota-backend-bytes=${9 * 2 ** 30}`];
const ownFlags = kindUnderTest === 'etcd' ? [] : ['--fast-failover'];
const run = promisify(execFile);

/** Members that each have a memory limit of their own. The first one leads throughout. */
export class LimitedCluster {
  readonly folder = mkdtempSync(join(tmpdir(), 'large-store-'));
  readonly members: MemberProcess[] = [];
  readonly #launcher: string;
  readonly #limitMib: number;
  readonly #groups: MemoryGroup[] = [];
  #commandPid: number | undefined;
  #term: number | undefined;

  constructor(launcher: string, limitMib: number) {
    this.#launcher = launcher;
    this.#limitMib = limitMib;
    process.on('exit', () => rmSync(this.folder, { recursive: true, force: true }));
  }

  get leader(): MemberProcess {
    return this.members[0] as MemberProcess;
  }

  async found(): Promise<void> {
    await this.#start(await this.#newMember(), 'new');
    this.#term = (await this.status()).raftTerm;
  }

  /** Adds a learner, and promotes it once it serves. */
  async addVoter(): Promise<void> {
    const member = await this.#newMember();
    const add = ['member', 'add', member.name, '--learner', `--peer-urls=${member.peerUrl}`];
    await until('the learner is added', () => this.etcdctl(...add).then(() => true), patient);
    await this.#start(member, 'existing');
    const id = (await this.status(member)).header?.memberId.toString(16) ?? '';
    const promote = () => this.etcdctl('member', 'promote', id).then(() => true);
    await until('the learner is promoted', promote, patient);
  }

  async killAndRestart(): Promise<void> {
    const member = this.members.at(-1) as MemberProcess;
    await member.kill('SIGKILL');
    await this.#start(member, 'existing');
  }

  /** Ends when the leader has deleted the old versions. The others work meanwhile. */
  async compact(): Promise<void> {
    await this.etcdctl('compact', '--physical', String((await this.status()).header?.revision));
  }

  async etcdctl(...args: readonly string[]): Promise<void> {
    const first = [`--endpoints=${this.leader.endpoint}`, `--command-timeout=${stepMsMax}ms`];
    await run(peerProgram('etcdctl'), [...first, ...args]);
  }

  /** Runs `etcd-ts backup` under the members' memory limit. */
  async backup(...args: readonly string[]): Promise<void> {
    const [shell, ...first] = this.#newGroup().runBy;
    const env = { ...process.env, TMPDIR: this.folder };
    const running = run(shell, [...first, this.#launcher, 'backup', ...args], { env });
    this.#commandPid = running.child.pid;
    await running;
  }

  async status(member = this.leader): Promise<StatusResponse> {
    const client = new EtcdClient(member.endpoint);
    return await client.status().finally(() => client.close());
  }

  async assertUnharmed(): Promise<void> {
    for (const member of this.members) assert.ok(member.isRunning, `${member.name} has ended`);
    assert.equal((await this.status()).raftTerm, this.#term, 'there was an election');
  }

  /** Samples what all processes read from the disk, and the anonymous memory of the largest. */
  meter(): { stop(): { readMib: number; anonMib: number } } {
    const field = (pid: number, file: string, name: string): number | undefined => {
      const text = readIfThere(`/proc/${pid}/${file}`) ?? '';
      const found = new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(text);
      return found ? Number(found[1]) : undefined;
    };
    const readBytes = new Map<number, number>();
    let anonKib = 0;
    const sample = (): number => {
      for (const pid of [...this.members.map((member) => member.pid), this.#commandPid]) {
        if (pid === undefined) continue;
        readBytes.set(pid, field(pid, 'io', 'read_bytes') ?? readBytes.get(pid) ?? 0);
        anonKib = Math.max(anonKib, field(pid, 'status', 'RssAnon') ?? 0);
      }
      return [...readBytes.values()].reduce((sum, bytes) => sum + bytes, 0);
    };
    const before = sample();
    const timer = setInterval(sample, 250).unref();
    return {
      stop: () => {
        clearInterval(timer);
        return { readMib: (sample() - before) / 2 ** 20, anonMib: anonKib / 1024 };
      },
    };
  }

  async close(): Promise<void> {
    for (const member of this.members) await member.kill('SIGKILL');
    for (const group of this.#groups) await group.remove();
  }

  /** Resolves when the member's `/readyz` passes, a learner's too. */
  async #start(member: MemberProcess, state: 'new' | 'existing'): Promise<void> {
    member.start(this.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(), state);
    await member.ready(stepMsMax);
    const url = `${member.clientUrl}/readyz?exclude=non_learner`;
    const hasEnded = (): boolean => !member.isRunning;
    await until(
      `${member.name} is ready`,
      async () => hasEnded() || (await fetch(url)).ok,
      patient,
    );
  }

  #newGroup(): MemoryGroup {
    const group = new MemoryGroup();
    group.limit(this.#limitMib);
    this.#groups.push(group);
    return group;
  }

  async #newMember(): Promise<MemberProcess> {
    const name = `m${this.members.length + 1}`;
    const member = new MemberProcess({
      kind: kindUnderTest,
      launcher: this.#launcher,
      name,
      flags: [...flags, ...ownFlags],
      runBy: this.#newGroup().runBy,
      dataDir: join(this.folder, name),
      logPath: join(this.folder, `${name}.log`),
      clientPort: await freePort(),
      peerPort: await freePort(),
    });
    this.members.push(member);
    return member;
  }
}
