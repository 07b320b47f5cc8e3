import { existsSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../until.ts';

const [groups, limitFile, usageFile] = existsSync('/sys/fs/cgroup/cgroup.controllers')
  ? ['/sys/fs/cgroup', 'memory.max', 'memory.current']
  : ['/sys/fs/cgroup/memory', 'memory.limit_in_bytes', 'memory.usage_in_bytes'];

/** A control group that counts and limits memory, as a container's does. It needs root. */
export class MemoryGroup {
  readonly #folder = mkdtempSync(join(groups, 'etcd-ts-'));

  static isPossible(): boolean {
    try {
      const folder = new MemoryGroup().#folder;
      const hasLimit = existsSync(join(folder, limitFile));
      rmdirSync(folder);
      return hasLimit;
    } catch {
      return false;
    }
  }

  /** A command prefix that runs a process in the group. */
  get runBy(): readonly [string, ...string[]] {
    return ['sh', '-c', `echo $$ >${this.#folder}/cgroup.procs && exec "$0" "$@"`];
  }

  limit(mebibytes: number): void {
    writeFileSync(join(this.#folder, limitFile), String(mebibytes * 2 ** 20));
  }

  /** As kubelet counts it: all that is charged to the group, except inactive file pages. */
  workingSetMib(): number {
    const read = (file: string): string => readFileSync(join(this.#folder, file), 'utf8');
    const inactive = /^inactive_file (\d+)$/m.exec(read('memory.stat'))?.[1];
    return (Number(read(usageFile)) - Number(inactive)) / 2 ** 20;
  }

  /** A group stays busy for a moment after its last process exits. */
  async remove(): Promise<void> {
    await until('the control group is removed', () => {
      rmdirSync(this.#folder);
      return true;
    });
  }
}
