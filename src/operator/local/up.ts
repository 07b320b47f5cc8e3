/**
 * `etcd-ts up`: runs a manifest's cluster as local processes, with the operator's own reconciler. A
 * run is one invocation of this command, and a pass is one reconciliation.
 */

import { existsSync, mkdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { destination } from 'pino';
import { systemClock } from '../../base/clock.ts';
import { jsonLog } from '../../base/log.ts';
import { identityOf } from '../../base/system/process-identity.ts';
import { messageOf } from '../../base/text/error-text.ts';
import { printableLines } from '../../base/text/printable.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import type { ReconcileResult } from '../core/pass.ts';
import type { ClusterState } from '../core/state.ts';
import { lostQuorumOf } from '../features/recovery/lost-quorum.ts';
import { inPass, withPassFields } from '../pass-log.ts';
import { ActionError, Runner } from '../runner/runner.ts';
import { conditionNotices, localAdvice, quorumAdvice, statusNotices } from './advice.ts';
import { runInBackground } from './background.ts';
import { clientCommand } from './client-access.ts';
import { acquireDirectory } from './directory-lock.ts';
import { createDisplay, type Display } from './display.ts';
import { environmentProblem } from './environment-check.ts';
import { StateDamagedError } from './folder-files.ts';
import { LocalCluster } from './local-cluster.ts';
import { loopbackAddresses } from './loopback-addresses.ts';
import { describeEdit } from './manifest-edit.ts';
import { type Manifest, readManifest } from './manifest-file.ts';
import { StartupCheck } from './startup-check.ts';
import { type RunState, StatusFile } from './status-file.ts';
import { parseUpArguments, type UpOptions, upCommand, upUsage } from './up-arguments.ts';

/** The interval between idle passes. */
const PASS_STEP_MS = 500;
const SETTLE_MS = 100;

export async function runUp(argv: readonly string[]): Promise<number> {
  const parsed = parseUpArguments(argv);
  if (parsed.kind === 'help') {
    process.stdout.write(upUsage);
    return 0;
  }
  if (parsed.kind === 'refused') {
    process.stderr.write(`etcd-ts up: ${parsed.message}\n\n${upUsage}`);
    return 2;
  }
  const { options } = parsed;
  const manifest = await readManifest(options);
  if (typeof manifest === 'string') return refuse(manifest);
  const problem = environmentProblem(manifest.cluster.spec.etcdOptions, process.env);
  if (problem !== undefined) return refuse(problem);
  if (options.isDetached) return await runInBackground(options, manifest.text);
  const isNew = !existsSync(options.dir);
  mkdirSync(options.dir, { recursive: true, mode: 0o700 });
  const lock = acquireDirectory(options.dir);
  if (typeof lock === 'string') return refuse(lock);
  let refusal: string | undefined;
  try {
    const up = new Up(options, manifest);
    refusal = await up.refusal();
    if (refusal === undefined) return await up.run();
  } catch (error) {
    if (!(error instanceof StateDamagedError)) throw error;
    refusal = error.message;
  } finally {
    lock.release();
  }
  // Remove the new directory, since the next attempt may use another one.
  if (isNew) rmSync(options.dir, { recursive: true, force: true });
  return refuse(refusal);
}

function refuse(message: string): number {
  process.stderr.write(`etcd-ts up: ${printableLines(message)}\n`);
  return 1;
}

class Up {
  readonly #options: UpOptions;
  readonly #local: LocalCluster;
  readonly #display: Display;
  readonly #runner: Runner;
  readonly #statusFile: StatusFile;
  readonly #command: string;
  readonly #remarks: readonly string[];
  /** Set until the parent of a background run has received the startup result. */
  #judge: StartupCheck | undefined;
  #cluster: EtcdCluster;
  #declared: Manifest['declared'];
  #written: Manifest['written'];
  #manifestMtimeMs = 0;
  #state: RunState = 'starting';
  #signals = 0;
  /** Something changed since the last pass began. */
  #isDue = false;
  /** Whether a change just happened; the next pass waits for related changes. */
  #isUnsettled = false;
  /** Ends the pause between two passes. */
  #pause = new AbortController();
  readonly #stopAsked = Promise.withResolvers<void>();
  /** Why the edited manifest was rejected; empty if it was accepted. */
  #rejection = '';
  /** What the last pass refused or ignored. */
  #blockers: readonly string[] = [];
  /** The last messages that were printed for each topic. */
  readonly #told = new Map<string, readonly string[]>();

  constructor(options: UpOptions, { cluster, declared, remarks, written }: Manifest) {
    this.#written = written;
    this.#options = options;
    this.#declared = declared;
    this.#remarks = remarks;
    this.#display = createDisplay(process.stdout);
    const isAwaited = process.send !== undefined;
    if (isAwaited) this.#judge = new StartupCheck(systemClock.wallMs());
    this.#command = upCommand({ ...options, isDetached: isAwaited }, process.cwd());
    this.#statusFile = new StatusFile(join(options.dir, 'status.json'), {
      cluster: cluster.metadata.name,
      writer: identityOf(process.pid),
      command: this.#command,
      folder: process.cwd(),
    });
    this.#local = new LocalCluster({
      dir: options.dir,
      clusterName: cluster.metadata.name,
      basePort: options.basePort,
      cluster: () => this.#cluster,
      fastFailover: options.failover,
      program: [process.execPath, process.argv[1] ?? ''],
      clock: systemClock,
      onChange: () => {
        this.#runner.changed();
        this.#changed();
      },
      onEvent: (message) => this.#display.event(message),
      onFailure: (message) => this.#tell('failure', message),
    });
    this.#cluster = this.#identified(cluster, cluster.metadata.generation);
    // Written synchronously, so that the last line before a crash is there.
    const logFile = destination({ dest: join(options.dir, 'up.log'), append: true, sync: true });
    this.#runner = new Runner(
      { ...this.#cluster, status: this.#local.status },
      {
        platform: this.#local,
        settings: {
          defaultImage: 'etcd-ts:local',
          ignoresImages: true,
          fastFailover: options.failover,
          addresses: loopbackAddresses(options.basePort),
          advice: localAdvice(options.file, options.dir),
        },
        clock: systemClock,
        log: withPassFields(jsonLog('info', logFile)),
        onChange: () => this.#changed(),
        onResult: (result) => this.#show(result),
      },
    );
  }

  /** Returns why the run cannot start: another cluster owns the directory, or a port is taken. */
  async refusal(): Promise<string | undefined> {
    return this.#local.mismatch ?? (await this.#local.conflict(this.#cluster.spec.size));
  }

  async run(): Promise<number> {
    for (const name of ['SIGINT', 'SIGTERM'] as const) process.on(name, () => this.#signalled());
    process.stdout.on('error', ({ code }: NodeJS.ErrnoException) => {
      // A closed output, as in `up | head`, asks for an orderly stop. A full disk does not.
      const isClosed = code === 'EPIPE' || code === 'EIO';
      if (isClosed && this.#signals === 0) this.#signalled();
    });
    // Overwrite an earlier run's stale status before any member starts.
    this.#writeStatus('starting');
    const { file, dir } = this.#options;
    const shown = file === '-' ? 'the manifest from standard input' : file;
    this.#display.event(`running ${shown} with its data in ${dir}`);
    for (const remark of this.#remarks) this.#display.event(remark);
    this.#local.start();
    // A pass that is interrupted by the stop fails or finishes on its own.
    await Promise.race([this.#passes(), this.#stopAsked.promise]);
    this.#runner.close();
    const leader = this.#local.status?.members.find((member) => member.isLeader);
    this.#writeStatus('stopping');
    await this.#local.stop(leader?.name);
    this.#writeStatus('stopped');
    this.#display.close(`stopped; to resume: ${this.#command}`);
    return 0;
  }

  #signalled(): void {
    this.#signals += 1;
    if (this.#signals === 1) {
      this.#display.event('stopping all members; their data is kept for the next run');
      this.#stopAsked.resolve();
      return;
    }
    if (this.#signals === 2) {
      this.#display.event('killing all members; their data is kept for the next run');
    }
    this.#local.kill();
  }

  #writeStatus(state: RunState): void {
    this.#state = state;
    try {
      const unapplied = new Set([this.#rejection, ...this.#blockers].filter((why) => why !== ''));
      this.#statusFile.write(this.#local, state, [...unapplied]);
    } catch (error) {
      // Keep running: the members' own disks may still have space.
      this.#tell('failure', `status.json is out of date: ${messageOf(error)}`);
    }
  }

  async #passes(): Promise<void> {
    while (this.#signals === 0) {
      this.#isDue = false;
      await this.#readChangedManifest();
      const waitMs = await inPass(() => this.#pass()).catch((error: unknown) => {
        // Changes that cannot be persisted (a full disk) are skipped; the members keep running.
        if (!(error instanceof ActionError))
          this.#tell('failure', `waiting, because ${messageOf(error)}`);
        return PASS_STEP_MS;
      });
      const isReady = this.#isDue && !this.#isUnsettled;
      if (waitMs <= 0 || isReady) continue;
      this.#pause = new AbortController();
      await systemClock.after(Math.min(waitMs, PASS_STEP_MS), this.#pause.signal).catch(() => {});
    }
  }

  /** Runs one pass, and returns how long to wait before the next. */
  async #pass(): Promise<number> {
    this.#local.users.declare(this.#declared);
    return await this.#runner.pass({ ...this.#cluster, status: this.#local.status });
  }

  #show({ outcome, state, status: computed }: ReconcileResult): void {
    const status = this.#local.status ?? computed;
    const refused = outcome.then === 'fail' ? [outcome.message] : [];
    this.#blockers = [
      ...refused,
      ...(status.warningDetails ?? [])
        .filter(
          ({ reason }) => reason === 'RestoreNotStarted' || reason === 'RestoreForOtherCluster',
        )
        .map(({ message }) => message),
      ...this.#accessProblems(status),
    ];
    this.#writeStatus('running');
    this.#display.show(status, (name) => this.#local.pidOf(name));
    this.#answerFirst(status, state);
    for (const { type, text } of conditionNotices(status)) this.#tell(type, text);
    if (status.phase === 'Healthy') this.#tell('use', `to use it: ${this.#clientCommand(status)}`);
    // The manifest's own warnings are printed as it is read.
    const news = [...new Set([...refused, ...statusNotices(status)])];
    this.#tell('news', ...news.filter((one) => !this.#cluster.warnings.includes(one)));
    if (status.phase === 'QuorumLost') this.#adviseOnQuorum(state);
  }

  /** Prints those messages that were not in the previous call for this topic. */
  #tell(topic: string, ...messages: readonly string[]): void {
    const before = this.#told.get(topic) ?? [];
    this.#told.set(topic, messages);
    for (const message of messages) if (!before.includes(message)) this.#display.event(message);
  }

  /** What the user has to fix in TLS, authentication, users and roles. */
  #accessProblems(status: EtcdClusterStatus): readonly string[] {
    const unsafe = conditionNotices(status).filter(({ isProblem }) => isProblem);
    return [...unsafe.map(({ text }) => text), ...this.#local.users.problems];
  }

  #clientCommand({ endpoints }: EtcdClusterStatus): string {
    return this.#local.clientAccess?.command ?? clientCommand(endpoints.members);
  }

  #adviseOnQuorum(state: ClusterState): void {
    const quorum = lostQuorumOf(state, this.#runner.cluster);
    const command = this.#local.commandOf(quorum?.best ?? '');
    if (quorum === undefined || command === undefined) return;
    this.#tell('quorum', quorumAdvice(quorum, this.#options.dir, command));
  }

  /** Sends the startup result to the parent of a background run, once. */
  #answerFirst(status: EtcdClusterStatus, { members }: ClusterState): void {
    const pods = members.flatMap(({ pod }) => pod ?? []);
    const judged = this.#judge?.judge(status, pods, systemClock.wallMs());
    if (judged === undefined) return;
    const command = this.#clientCommand(status);
    const problems = this.#accessProblems(status);
    const answer = judged.kind === 'serves' ? { ...judged, command, problems } : judged;
    this.#judge = undefined;
    // The parent may already have exited.
    process.send?.(answer, undefined, undefined, () => undefined);
    if (answer.kind === 'fails' && answer.isOver) this.#signalled();
  }

  /**
   * Handles a change, which may be the leader's death. Failover goes first: a pass reads
   * certificates and users, and would delay the survivors' answers.
   */
  #changed(): void {
    this.#isDue = true;
    if (this.#isUnsettled) return;
    this.#isUnsettled = true;
    void systemClock.after(SETTLE_MS).then(() => {
      this.#isUnsettled = false;
      // Report the exit now, because a pass may block on an unresponsive member.
      this.#writeStatus(this.#state);
      this.#pause.abort();
    });
  }

  async #readChangedManifest(): Promise<void> {
    const { file } = this.#options;
    const found = file === '-' ? undefined : statSync(file, { throwIfNoEntry: false });
    // Only a regular file can be reread; a pipe is empty after the first read.
    const mtimeMs = found?.isFile() === true ? found.mtimeMs : 0;
    if (mtimeMs === this.#manifestMtimeMs) return;
    const isFirst = this.#manifestMtimeMs === 0;
    this.#manifestMtimeMs = mtimeMs;
    const read = await readManifest(this.#options);
    const { name, generation } = this.#cluster.metadata;
    if (typeof read === 'string') return this.#reject(`${read}; keeping the last good manifest`);
    const next = read.cluster;
    if (next.metadata.name !== name) {
      this.#reject(`${file}: metadata.name of a running cluster cannot change; keeping "${name}"`);
      return;
    }
    this.#told.delete('failure');
    this.#rejection = '';
    this.#checkReplaces(next);
    this.#cluster = this.#identified(next, generation + 1);
    this.#declared = read.declared;
    const edit = describeEdit(this.#written, read.written);
    this.#written = read.written;
    if (isFirst) return;
    this.#display.event(`${file} changed: ${edit}`);
    for (const remark of read.remarks) this.#display.event(remark);
  }

  /** The namespace is fixed: it has no meaning locally, but certificates contain it. */
  #identified(cluster: EtcdCluster, generation: number): EtcdCluster {
    const { uid } = this.#local;
    return { ...cluster, metadata: { ...cluster.metadata, uid, generation, namespace: 'default' } };
  }

  /**
   * Warns about an edit that gives `spec.restore.replaces` an unknown cluster ID. After a restore,
   * the status cannot tell a mistyped ID from the ID of that finished restore. Here we know that
   * the ID has just changed.
   */
  #checkReplaces({ spec }: EtcdCluster): void {
    const { clusterID, restored } = this.#local.status ?? {};
    const id = spec.restore?.replaces;
    const expected = [undefined, clusterID, this.#cluster.spec.restore?.replaces];
    if (restored === undefined || expected.includes(id)) return;
    this.#display.event(
      `spec.restore is for cluster ${id}, and this is ${clusterID}: nothing is restored`,
    );
  }

  #reject(message: string): void {
    this.#rejection = message;
    this.#tell('failure', message);
  }
}
