/** One trial: damages the first member of a cluster, and records what all members then do. */
import assert from 'node:assert/strict';
import { type ServiceError, status } from '@grpc/grpc-js';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { exitReasonField } from '../../../src/base/reports/exit-reason.ts';
import { checkDir } from '../../../src/etcd/db/damage/check.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import { until } from '../../support/until.ts';
import { Answers, answerMsMax, type Expected } from './answers.ts';
import { call, inGroups, shuffled } from './calls.ts';
import { type Damage, type DamageKind, damage, damages } from './damages.ts';
import type { FilledCluster } from './filled-cluster.ts';
import { type Change, keys } from './written.ts';

const roles = ['only member', 'follower', 'leader'] as const;

export type Plan = {
  readonly seed: number;
  /** Undefined leaves the member intact. */
  readonly kind: DamageKind | undefined;
  readonly role: (typeof roles)[number];
  readonly isRunning: boolean;
};

/** Any ten seeds in a row have every kind, and any sixty have each kind in every setting. */
export function planOf(seed: number): Plan {
  const setting = (seed + Math.floor(seed / damages.length)) % (2 * roles.length);
  const role = roles[setting % roles.length] as Plan['role'];
  return { seed, kind: damages[seed % damages.length], role, isRunning: setting % 2 === 1 };
}

export type Exit = {
  /** The exit reason that the member logged, or else its signal or exit code. */
  readonly reason: string;
  readonly wasServing: boolean;
  readonly lastLine: string;
};

export type Observed = {
  readonly damage: Damage;
  /** Whether `db check` finds the damage. Go etcd's files are not checked. */
  readonly isFoundOffline: boolean | undefined;
  /** A running member's answers from the damage on. A walk may end among them. */
  readonly beforeWalk: readonly Answers[];
  readonly afterWalk: readonly Answers[];
  readonly finding: string | undefined;
  readonly exits: readonly Exit[];
  /** What the other members have done that intact members must not. */
  readonly spread: readonly string[];
};

const walkWords = /checked the store/g;
const findingWords = /^.*found damage in the store.*$/m;
/** Long enough for the first questions to come before the walk. */
const walkFlag = '--store-check-interval=1s';
/** A write that a follower has forwarded to a leader that then ends gets no answer. */
const repeatMs = 2_000;

export class Trial {
  readonly #filled: FilledCluster;
  readonly #plan: Plan;
  readonly #random: Random;
  readonly #isOurs: boolean;
  readonly #exits: Exit[] = [];
  #expected!: Expected;
  #isServing = false;
  /** An update that an only member may have logged before it ended. */
  #unsure: readonly Change[] | undefined;

  constructor(filled: FilledCluster, plan: Plan) {
    this.#filled = filled;
    this.#plan = plan;
    this.#random = seededRandom(~plan.seed);
    this.#isOurs = this.#member.config.kind === 'etcd-ts';
  }

  get #member(): MemberProcess {
    return this.#filled.cluster.member(0);
  }

  get #others(): readonly MemberProcess[] {
    return this.#filled.cluster.members.slice(1);
  }

  get #finding(): string | undefined {
    return findingWords.exec(this.#member.logText())?.[0];
  }

  async run(): Promise<Observed> {
    const { kind, isRunning, role } = this.#plan;
    const [beforeWalk, afterWalk]: [Answers[], Answers[]] = [[], []];
    this.#expected = await this.#filled.reset();
    // `db check` needs a stopped member, so a running one gets the same damage a second time.
    let done = this.#damage();
    const { dataDir } = this.#member.config;
    let report = this.#isOurs ? await checkDir(dataDir, '') : undefined;
    if (isRunning) await this.#filled.reset(this.#isOurs ? [walkFlag] : []);
    const { cluster } = this.#filled;
    await Promise.all([this.#start(), ...this.#others.map((other) => cluster.restart(other))]);
    await this.#takeRole();
    if (isRunning) {
      assert.ok(this.#member.isRunning, 'the intact member has ended');
      done = this.#damage();
      const walks = this.#walks();
      // A write may meet the damaged record before any read or walk has.
      const update = (answers: Answers) => this.#update(answers, [done.keys?.slice(0, 1) ?? []]);
      beforeWalk.push(
        await this.#read(sampleOf(done), kind?.hits === 'record' ? update : undefined),
      );
      // The first walk that ends may have passed the place before it was damaged.
      await this.#walked(walks + 2);
      if (await this.#hasEnded()) await this.#restart();
    }
    const likeliest = (done.keys ?? []).slice(0, 5);
    const sample = sampleOf(done);
    if (this.#member.isRunning) {
      const answers = await this.#read(sample, (one) => one.getEveryKey());
      const rest = keys.filter((key) => done.keys?.includes(key) !== true);
      await this.#update(answers, [...inGroups(likeliest, 1), ...inGroups(rest, 100)]);
      afterWalk.push(answers);
      // Only a start reads the log.
      const mustRestart = role === 'only member' || kind?.hits === 'log';
      if ((await this.#hasEnded()) || mustRestart) await this.#restart();
      if (this.#member.isRunning) afterWalk.push(await this.#read(sample));
    }
    await this.#hasEnded();
    const spread = (await Promise.all(this.#others.map((one) => this.#spreadTo(one)))).flat();
    // The log has grown since the first check, so the same seed has hit another of its bits.
    if (report !== undefined && isRunning && kind?.hits === 'log') {
      await this.#member.kill('SIGKILL');
      report = await checkDir(dataDir, '');
    }
    const isFoundOffline = report?.findings.isDamaged;
    const [finding, exits] = [this.#finding, this.#exits];
    return { damage: done, isFoundOffline, beforeWalk, afterWalk, finding, exits, spread };
  }

  #damage(): Damage {
    const { kind, seed } = this.#plan;
    if (kind === undefined) return { what: 'nothing', at: 0 };
    return damage(this.#member, kind, seed, this.#filled.earlier);
  }

  /** Resolves once the member has walked its store and serves, or has ended. */
  async #start(): Promise<void> {
    const member = this.#member;
    const walks = this.#walks();
    member.start(this.#filled.cluster.initialCluster(), 'new');
    this.#isServing = await member.ready().then(
      () => true,
      (error: unknown) => {
        if (member.isRunning) throw error;
        return false;
      },
    );
    assert.doesNotMatch(member.logText(), /because it may be a copy/);
    await this.#walked(walks + 1);
    if (!member.isRunning) await this.#noteExit();
  }

  async #restart(): Promise<void> {
    await this.#member.kill('SIGKILL');
    await this.#start();
    const unsure = this.#unsure;
    this.#unsure = undefined;
    if (unsure === undefined || !this.#member.isRunning) return;
    const { written } = this.#expected;
    const client = this.#filled.connect(this.#member, 'root');
    const answer = await client.status().catch(() => undefined);
    if (answer?.header?.revision === written.revision + 1) written.apply(unsure);
  }

  #walks(): number {
    return this.#member.logText().match(walkWords)?.length ?? 0;
  }

  async #walked(count: number): Promise<void> {
    if (!this.#isOurs) return;
    await until('a walk ends', () => !this.#member.isRunning || this.#walks() >= count);
  }

  /** Notes an exit. A call can fail before the end of the process is known, so this asks it. */
  async #hasEnded(): Promise<boolean> {
    const member = this.#member;
    const client = this.#filled.connect(member, 'anonymous');
    await until(`${member.name} listens or has ended`, async () => {
      return !member.isRunning || (await client.memberList().then(() => true, isAnswer));
    });
    if (!member.isRunning && this.#isServing) await this.#noteExit();
    return !member.isRunning;
  }

  async #noteExit(): Promise<void> {
    const member = this.#member;
    const how = await member.exited();
    const lastLine = member.logText().trimEnd().split('\n').at(-1) ?? '';
    const logged = new RegExp(`"${exitReasonField}":"(\\w+)"`).exec(lastLine)?.[1];
    const reason = how.startsWith('code') ? (logged ?? how) : how;
    this.#exits.push({ reason, wasServing: this.#isServing, lastLine });
    this.#isServing = false;
  }

  /** A member that has found damage hands the leadership over, so it is not given it. */
  async #takeRole(): Promise<void> {
    if (this.#others.length === 0) return;
    const { cluster } = this.#filled;
    const member = this.#member;
    const mustLead = this.#plan.role === 'leader';
    await until(`${member.name} is a ${this.#plan.role}`, async () => {
      if (!member.isRunning || this.#finding !== undefined) return true;
      const leader = await cluster.leader();
      if ((leader === member) === mustLead) return true;
      const { header } = await cluster.client(mustLead ? member : cluster.member(1)).status();
      await cluster.client(leader).moveLeader(header?.memberId ?? 0n);
      return false;
    });
  }

  #answersOf(member: MemberProcess): Answers {
    const connect = (as: 'root' | 'anonymous') => this.#filled.connect(member, as, answerMsMax);
    return new Answers(this.#expected, connect('root'), connect('anonymous'));
  }

  /** The first call that meets the damage changes what the member does, so the order is drawn. */
  async #read(got: readonly string[], also?: (answers: Answers) => Promise<void>) {
    const answers = this.#answersOf(this.#member);
    const groups = [...answers.reads(got), async () => await also?.(answers)];
    for (const ask of shuffled(this.#random, groups)) await ask();
    return answers;
  }

  /**
   * A client repeats on another member what the damaged one has not done. After a refusal it stays
   * there, since a member that gives way holds each write for a second.
   */
  async #update(answers: Answers, groups: readonly (readonly string[])[]): Promise<void> {
    const { written } = this.#expected;
    const other = this.#others[0] && this.#filled.connect(this.#others[0], 'root', repeatMs);
    let hasMoved = false;
    for (const group of groups.filter((one) => one.length > 0)) {
      const changes = group.map((key) => ({
        key,
        value: `${key} at ${written.revision + 1}`,
        lease: written.at(key)?.lease ?? 0n,
      }));
      const refused = answers.refusals.length;
      if (!hasMoved && (await answers.update(changes))) this.#unsure = undefined;
      else if (other !== undefined) {
        hasMoved ||= answers.refusals.length > refused;
        // If the compare fails, an earlier attempt has made the changes.
        const request = written.compareAndPut(changes);
        await until('an intact member takes the update', () =>
          call(other, methods.KV.Txn, request),
        );
      } else {
        if (answers.refusals[refused]?.code === status.UNAVAILABLE) this.#unsure ??= changes;
        continue;
      }
      written.apply(changes);
    }
  }

  /** An election fails calls, so the questions are repeated until all are answered. */
  async #spreadTo(other: MemberProcess): Promise<string[]> {
    const spread: string[] = [];
    await until(`${other.name} answers every question`, async () => {
      // Go etcd's verdict is only about the damaged member.
      if (!other.isRunning || !this.#isOurs) return true;
      const answers = this.#answersOf(other);
      await answers.readState();
      spread.push(...answers.wrong);
      assert.deepEqual(answers.refusals.slice(0, 3), []);
      const { errors } = await this.#filled.connect(other, 'root').status();
      spread.push(...errors.filter((error) => error.includes('alarm:')));
      return true;
    });
    if (!other.isRunning) spread.push(other.logTail(3));
    spread.push(...(findingWords.exec(other.logText()) ?? []));
    return spread.map((line) => `${other.name}: ${line}`);
  }
}

/** The keys that get a call of their own. */
function sampleOf(done: Damage): string[] {
  return [...new Set([...(done.keys ?? []), ...keys.filter((_, i) => i % 100 === 0)])];
}

/** grpc-js gives an error the server's metadata only if the server has answered. */
function isAnswer(error: ServiceError): boolean {
  return error.metadata.get('content-type').length > 0;
}
