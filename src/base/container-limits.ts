import { memoryLimit } from './memory-share.ts';

/** The container's resource limits; undefined means unlimited. */
export type ContainerLimits = {
  readonly memoryBytes: number | undefined;
  /** The number of cores, possibly fractional, such as 0.5. */
  readonly cpus: number | undefined;
};

const MIB = 1024 * 1024;
/** Below this a member cannot start, or the kernel would kill it in the middle of its work. */
const MEMORY_TOO_SMALL_BYTES = 96 * MIB;
/** Below this it runs, but a large Range or a snapshot can exhaust it. */
const MEMORY_TIGHT_BYTES = 192 * MIB;
/** Values at and above this in cgroup v1 mean "no limit". */
const V1_UNLIMITED = 2 ** 62;
/**
 * The size of the thread pool for disk I/O: log writes, store commits and read-ahead, each one
 * operation at a time. More threads would only compete for the same disk.
 */
const THREADS = { fewest: 3, most: 4 };

/**
 * Reads the limits of cgroup v2, else of v1. `read` returns a file's content or undefined; paths
 * are the ones that a container sees.
 */
export function readContainerLimits(read: (path: string) => string | undefined): ContainerLimits {
  const memory = positive(
    read('/sys/fs/cgroup/memory.max') ?? read('/sys/fs/cgroup/memory/memory.limit_in_bytes'),
  );
  return {
    memoryBytes: memory !== undefined && memory < V1_UNLIMITED ? memory : undefined,
    cpus: readCpuLimit(read),
  };
}

/** The lowest limit of the process's group and its ancestors, such as a systemd unit and its slice. */
function readCpuLimit(read: (path: string) => string | undefined): number | undefined {
  const groups = read('/proc/self/cgroup') ?? '';
  const own = /^\d+:[^:]*\bcpu\b[^:]*:(.*)/m.exec(groups) ?? /^0::(.*)/m.exec(groups);
  const names = (own?.[1] ?? '').split('/');
  const found = names.flatMap((_, at) => {
    const group = names.slice(0, at + 1).join('/');
    const [quota, period] =
      read(`/sys/fs/cgroup${group}/cpu.max`)?.split(' ') ??
      ['quota', 'period'].map((name) => read(`/sys/fs/cgroup/cpu${group}/cpu.cfs_${name}_us`));
    return ratio(positive(quota), positive(period)) ?? [];
  });
  return found.length === 0 ? undefined : Math.min(...found);
}

/** A systemd unit's limit is on its own control group, which is not the root that a container sees. */
export function withOwnMemoryLimit(limits: ContainerLimits): ContainerLimits {
  return { ...limits, memoryBytes: limits.memoryBytes ?? memoryLimit() };
}

export type ContainerFit = {
  readonly threads: number;
  /** A log message with advice; `refuse` means that the program should not start. */
  readonly complaint: { readonly kind: 'refuse' | 'warn'; readonly message: string } | undefined;
};

export function fitToContainer(limits: ContainerLimits): ContainerFit {
  const cpus = Math.ceil(limits.cpus ?? THREADS.most);
  const threads = Math.min(Math.max(cpus, THREADS.fewest), THREADS.most);
  const { memoryBytes } = limits;
  if (memoryBytes === undefined) return { threads, complaint: undefined };
  const has = `the container's memory limit is ${Math.floor(memoryBytes / MIB)} MiB`;
  if (memoryBytes < MEMORY_TOO_SMALL_BYTES) {
    const needs = `a member needs at least ${MEMORY_TOO_SMALL_BYTES / MIB} MiB`;
    const message = `${has}, ${needs}: raise resources.limits.memory, or MemoryMax in systemd`;
    return { threads, complaint: { kind: 'refuse', message } };
  }
  if (memoryBytes < MEMORY_TIGHT_BYTES) {
    const advice = `${MEMORY_TIGHT_BYTES / MIB} MiB or more leaves room for large responses and snapshots`;
    return { threads, complaint: { kind: 'warn', message: `${has}: ${advice}` } };
  }
  return { threads, complaint: undefined };
}

/**
 * Must run before the thread pool's first file operation. It does not set the heap limit: V8
 * accepts that only at startup, so bin/etcd-ts passes it.
 */
export function applyContainerFit(fit: ContainerFit, environment: NodeJS.ProcessEnv): void {
  environment['UV_THREADPOOL_SIZE'] ??= String(fit.threads);
}

function positive(text: string | undefined): number | undefined {
  const value = Number(text?.trim() ?? Number.NaN);
  return Number.isFinite(value) && value > 0 ? value : undefined;
}

function ratio(quota: number | undefined, period: number | undefined): number | undefined {
  return quota === undefined || period === undefined ? undefined : quota / period;
}
