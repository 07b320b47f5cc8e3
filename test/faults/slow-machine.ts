/** Simulates little memory and a slow disk, with control groups and a loop device. */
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

/** cgroup v2 has one hierarchy; v1 has one per controller. */
type Limits = {
  readonly folders: readonly string[];
  readonly memory: string;
  /** Matches the line with the bytes of anonymous memory. */
  readonly anonymous: RegExp;
  readonly reads: string;
  readonly readsLine: (device: string, perSecond: number) => string;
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
    };
  }
  const folders = [`${groups}/memory/${name}`, `${groups}/blkio/${name}`] as const;
  return {
    folders,
    memory: `${folders[0]}/memory.limit_in_bytes`,
    anonymous: /^total_rss (\d+)$/m,
    reads: `${folders[1]}/blkio.throttle.read_iops_device`,
    readsLine: (device, perSecond) => `${device} ${perSecond}`,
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
