/** Simulates little memory, a CPU limit and a slow disk, with control groups and a loop device. */
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { until } from '../support/until.ts';

const groups = '/sys/fs/cgroup';
/** Linux's default; some virtual disks read much further ahead. */
const readAheadKilobytes = '128';
/** Linux's default period of a CPU limit. */
const periodMicroseconds = 100_000;

/** cgroup v2 has one hierarchy; v1 has one per controller. */
type Limits = {
  readonly folders: readonly string[];
  readonly memory: string;
  /** Matches the line with the bytes of anonymous memory. */
  readonly anonymous: RegExp;
  readonly reads: string;
  readonly readsLine: (device: string, perSecond: number) => string;
  readonly writes: string;
  readonly writesLine: (device: string, perSecond: number) => string;
  /** Takes the microseconds of processor time in each period. */
  readonly quota: string;
  /** The file of the group's weight against others, and its highest value. */
  readonly weight: readonly [string, string];
};

function limitsOf(name: string): Limits {
  if (existsSync(`${groups}/cgroup.controllers`)) {
    const folder = `${groups}/${name}`;
    return {
      folders: [folder],
      memory: `${folder}/memory.max`,
      anonymous: /^anon (\d+)$/m,
      reads: `${folder}/io.max`,
      readsLine: (device, perSecond) => `${device} riops=${perSecond}`,
      writes: `${folder}/io.max`,
      writesLine: (device, perSecond) => `${device} wiops=${perSecond}`,
      quota: `${folder}/cpu.max`,
      weight: [`${folder}/cpu.weight`, '10000'],
    };
  }
  const folders = ['memory', 'blkio', 'cpu'].map((kind) => `${groups}/${kind}/${name}`);
  return {
    folders,
    memory: `${folders[0]}/memory.limit_in_bytes`,
    anonymous: /^total_rss (\d+)$/m,
    reads: `${folders[1]}/blkio.throttle.read_iops_device`,
    readsLine: (device, perSecond) => `${device} ${perSecond}`,
    writes: `${folders[1]}/blkio.throttle.write_iops_device`,
    writesLine: (device, perSecond) => `${device} ${perSecond}`,
    quota: `${folders[2]}/cpu.cfs_quota_us`,
    weight: [`${folders[2]}/cpu.shares`, '262144'],
  };
}

/** Needs root. Call `close` after all its processes have exited. */
export class SlowMachine {
  /** Where the disk is mounted. */
  readonly folder: string;
  readonly #limits: Limits;
  readonly #removeOnExit = (): void => void this.#remove();

  constructor(diskMegabytes: number) {
    const folder = mkdtempSync(join(tmpdir(), 'slow-machine-'));
    this.folder = join(folder, 'disk');
    this.#limits = limitsOf(basename(folder));
    process.once('exit', this.#removeOnExit);
    const image = `${folder}/image`;
    writeFileSync(image, '');
    truncateSync(image, diskMegabytes * 1024 * 1024);
    mkdirSync(this.folder);
    const quiet = { stdio: 'ignore' } as const;
    execFileSync('mkfs.ext4', ['-q', '-m', '0', image], quiet);
    execFileSync('mount', ['-o', 'loop', image, this.folder], quiet);
    writeFileSync(`/sys/dev/block/${this.#device()}/queue/read_ahead_kb`, readAheadKilobytes);
    for (const path of this.#limits.folders) mkdirSync(path);
  }

  /** A command prefix that runs a process under these limits. */
  get runBy(): readonly [string, ...string[]] {
    const enter = this.#limits.folders.map((path) => `echo $$ >${path}/cgroup.procs`);
    return ['sh', '-c', `${enter.join(' && ')} && exec "$0" "$@"`];
  }

  /** Limits the page cache and the disk's reads per second. */
  slowDown(fileBytes: number, readsPerSecond: number): void {
    const { folders, memory, anonymous, reads, readsLine } = this.#limits;
    const used = anonymous.exec(readFileSync(`${folders[0]}/memory.stat`, 'utf8'))?.[1];
    writeFileSync(memory, String(Number(used) + fileBytes));
    writeFileSync(reads, readsLine(this.#device(), readsPerSecond));
  }

  /** Limits the disk's writes per second. A sync takes two or more. */
  limitWrites(perSecond: number): void {
    writeFileSync(this.#limits.writes, this.#limits.writesLine(this.#device(), perSecond));
  }

  /** The processes get this many cores and no more, as in a pod whose request is its limit. */
  limitCpus(cpus: number): void {
    writeFileSync(this.#limits.quota, String(Math.round(cpus * periodMicroseconds)));
    writeFileSync(...this.#limits.weight);
  }

  /** The total length of the periods in which the CPU limit was reached. */
  get secondsAtCpuLimit(): number {
    const stat = readFileSync(join(this.#limits.quota, '../cpu.stat'), 'utf8');
    return (Number(/^nr_throttled (\d+)$/m.exec(stat)?.[1]) * periodMicroseconds) / 1e6;
  }

  async close(): Promise<void> {
    await until('the machine is gone', () => this.#remove());
    process.off('exit', this.#removeOnExit);
  }

  #device(): string {
    const { dev } = statSync(this.folder);
    return `${(dev >> 8) & 0xfff}:${dev & 0xff}`;
  }

  /** A group stays busy for a moment after its last process exits. */
  #remove(): boolean {
    try {
      for (const path of this.#limits.folders) if (existsSync(path)) rmdirSync(path);
    } catch {
      return false;
    }
    const folder = join(this.folder, '..');
    if (existsSync(this.folder) && statSync(this.folder).dev !== statSync(folder).dev) {
      execFileSync('umount', ['--lazy', this.folder], { stdio: 'ignore' });
    }
    rmSync(folder, { recursive: true, force: true });
    return true;
  }
}

/** The reason why a slow machine cannot be created here, or false. */
export function cannotSlowDown(): string | false {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'needs root on Linux';
  let machine: SlowMachine | undefined;
  try {
    machine = new SlowMachine(8);
    machine.slowDown(2 ** 30, 1_000);
    return false;
  } catch {
    return 'control groups or loop devices cannot be made here';
  } finally {
    void machine?.close();
  }
}
