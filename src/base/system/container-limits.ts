import { readIfThere } from './read-if-there.ts';

/** The container's resource limits; undefined means unlimited. */
export type ContainerLimits = {
  readonly memoryBytes: number | undefined;
  /** The number of cores, possibly fractional, such as 0.5. */
  readonly cpus: number | undefined;
};

const MIB = 1024 * 1024;
/** Below this a member cannot start, or the kernel would kill it in the middle of its work. */
const MEMORY_TOO_SMALL_BYTES = 96 * MIB;
/** Below this a member runs, but a large Range or a snapshot can exhaust its memory. */
const MEMORY_TIGHT_BYTES = 192 * MIB;
/** Values at and above this in cgroup v1 mean "no limit". */
const V1_UNLIMITED = 2 ** 62;
/**
 * The size of the thread pool for disk I/O: log writes, store commits and read-ahead, each one
 * operation at a time. More threads would only compete for the same disk.
 */
const THREADS = { fewest: 3, most: 4 };
/** How long the memory limit is cached, because finding it reads a dozen files. */
const REREAD_MS = 5_000;

type Read = (path: string) => string | undefined;

let own: ContainerLimits | undefined;

/** This process's limits. They are read once, so all parts agree even after a resize. */
export function ownLimits(): ContainerLimits {
  own ??= readContainerLimits(readIfThere);
  return own;
}

let current: { readonly readMs: number; readonly bytes: number | undefined } | undefined;

/**
 * The memory limit that the kernel enforces now, which differs from `ownLimits` after a resize in
 * place. If no limit is found, as happens when file descriptors have run out, the last known limit
 * is returned.
 */
export function currentMemoryLimit(nowMs: number): number | undefined {
  current ??= { readMs: nowMs, bytes: ownLimits().memoryBytes };
  if (nowMs - current.readMs >= REREAD_MS) {
    const bytes = readContainerLimits(readIfThere).memoryBytes ?? current.bytes;
    current = { readMs: nowMs, bytes };
  }
  return current.bytes;
}

/**
 * The lowest limits of the process's control group and its ancestors, such as a systemd unit and
 * its slice, in cgroup v2 or v1. bin/etcd-ts finds the memory limit by the same rule. `read`
 * returns a file's content or undefined.
 */
export function readContainerLimits(read: Read): ContainerLimits {
  const memory = groupsOf('memory', read).flatMap((group) => [
    positive(read(`/sys/fs/cgroup${group}/memory.max`)),
    positive(read(`/sys/fs/cgroup${group}/memory.high`)),
    positive(read(`/sys/fs/cgroup/memory${group}/memory.limit_in_bytes`)),
  ]);
  const cpus = groupsOf('cpu', read).map((group) => {
    const [quota, period] =
      read(`/sys/fs/cgroup${group}/cpu.max`)?.split(' ') ??
      ['quota', 'period'].map((name) => read(`/sys/fs/cgroup/cpu${group}/cpu.cfs_${name}_us`));
    return ratio(positive(quota), positive(period));
  });
  return { memoryBytes: lowest(memory), cpus: lowest(cpus) };
}

/**
 * The paths of the process's control group and its ancestors, from the root down. A container sees
 * its own group as the root, and no other.
 */
function groupsOf(controller: 'cpu' | 'memory', read: Read): readonly string[] {
  const groups = read('/proc/self/cgroup') ?? '';
  const inV1 = new RegExp(`^\\d+:[^:]*\\b${controller}\\b[^:]*:(.*)`, 'm').exec(groups);
  const names = ((inV1 ?? /^0::(.*)/m.exec(groups))?.[1] ?? '').split('/');
  return names.map((_, at) => names.slice(0, at + 1).join('/'));
}

function lowest(limits: readonly (number | undefined)[]): number | undefined {
  const limit = Math.min(...limits.map((value) => value ?? V1_UNLIMITED));
  return limit < V1_UNLIMITED ? limit : undefined;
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
