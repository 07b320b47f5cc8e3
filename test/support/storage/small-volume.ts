import { execFile, execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';

/** What a cloud grants a volume in a second. */
export type VolumeSpeed = { readonly writes: number; readonly megabytes: number };

/** The root group, so that a limit also holds for the journal and the kernel's writeback. */
const throttle = '/sys/fs/cgroup/blkio/blkio.throttle';
const sectorBytes = 512;

const run = (program: string, ...words: string[]): string =>
  execFileSync(program, words, { encoding: 'utf8' }).trim();

/** The reason why there can be no small volumes here, or false. */
export function missingSmallVolumes(): string | false {
  if (process.getuid?.() !== 0) return 'needs root';
  return !existsSync(`${throttle}.write_iops_device`) && 'needs the blkio controller of cgroup v1';
}

/**
 * An ext4 with a journal on a loop device of its own, whose writes can be counted and limited. The
 * kernel grants a tenth of the limit in each 100 ms, which a real volume need not do.
 */
export class SmallVolume {
  /** Where it is mounted. */
  readonly folder: string;
  readonly #top = mkdtempSync(join(tmpdir(), 'small-volume-'));
  readonly #device: string;

  constructor() {
    const image = join(this.#top, 'image');
    this.folder = join(this.#top, 'mount');
    mkdirSync(this.folder);
    run('truncate', '--size=8G', image);
    this.#device = run('losetup', '--find', '--show', '--direct-io=on', image);
    process.on('exit', this.remove);
    // The image reads as zeros, so no thread of ext4 has to write them during a measurement.
    run('mkfs.ext4', '-q', '-E', 'assume_storage_prezeroed=1', this.#device);
    run('mount', this.#device, this.folder);
  }

  /** Writes what is in the cache first. Zeros lift the limit. */
  limit({ writes, megabytes }: VolumeSpeed): void {
    if (writes > 0) run('sync', '--file-system', this.folder);
    const number = this.#read('dev');
    writeFileSync(`${throttle}.write_iops_device`, `${number} ${writes}`);
    writeFileSync(`${throttle}.write_bps_device`, `${number} ${megabytes * 1e6}`);
  }

  /**
   * Linux writes a file back 30 s after it has become dirty, but some machines are set to wait much
   * longer. This does the same on every machine, until the returned function is called.
   */
  writeBackAsLinuxDoes(): () => void {
    const timer = setInterval(() => execFile('sync', ['--file-system', this.folder]), 30_000);
    return () => clearInterval(timer);
  }

  /** What has reached the device so far. A flush of its cache counts as a write too. */
  written(): { readonly writes: number; readonly bytes: number } {
    const fields = this.#read('stat').split(/\s+/).map(Number);
    return { writes: fields[4] as number, bytes: (fields[6] as number) * sectorBytes };
  }

  readonly remove = (): void => {
    process.off('exit', this.remove);
    // The limit belongs to the device's number, which the next volume may get.
    if (missingSmallVolumes() === false) this.limit({ writes: 0, megabytes: 0 });
    if (existsSync(join(this.folder, 'lost+found'))) run('umount', '--lazy', this.folder);
    run('losetup', '--detach', this.#device);
    rmSync(this.#top, { recursive: true, force: true });
  };

  #read(name: string): string {
    return readFileSync(`/sys/block/${basename(this.#device)}/${name}`, 'utf8').trim();
  }
}
