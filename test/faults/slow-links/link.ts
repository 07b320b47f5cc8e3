/**
 * A slow link in three network namespaces: the caller's own, a router's, and a far one.
 * The router does the shaping. A queue on the sender's own device would hold its sockets back
 * instead of dropping packets, which is kinder than a real bottleneck.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../../support/until.ts';

export type LinkShape = {
  readonly mbit: number;
  /** Added in each direction. */
  readonly delayMs: number;
};

export type Link = {
  /** Runs a command at the far end. */
  readonly atFarEnd: readonly [string, ...string[]];
  /** The bytes that have arrived at one end, with their packets' headers. */
  carriedBytes(end: 'near' | 'far'): number;
};

export const nearHost = '10.0.1.1';
export const farHost = '10.0.2.2';
/** The router drops what would wait longer. */
const queueMs = 100;

/** Node has no ioctl, so Perl creates the devices (TUNSETIFF) and leaves them open for it. */
const openTuns = `$^F = 99; @tuns = map {
  open(my $tun, '+<', '/dev/net/tun') or die $!;
  ioctl($tun, 0x400454ca, my $request = pack('Z16 s x22', $_, 0x1001)) or die $!; $tun
} qw(out far); exec @ARGV, map { fileno $_ } @tuns`;

/** Call it only in network and process namespaces made for it. Everything ends with them. */
export async function makeLink({ mbit, delayMs }: LinkShape): Promise<Link> {
  const [router, far] = [await newNamespace(), await newNamespace()];
  const run = (pid: number, script: string): void =>
    void execFileSync('nsenter', ['-n', '-t', `${pid}`, 'sh', '-ec', script]);
  if (delayMs === 0) {
    run(router, 'ip link add out type veth peer name far');
  } else {
    const line = [process.execPath, join(import.meta.dirname, 'delay-line.ts'), `${delayMs}`];
    // This process is the network. If it stalls, the member really is cut off.
    const command = ['-n', '-t', `${router}`, 'nice', '-n', '-20', 'perl', '-e', openTuns, ...line];
    await once(spawn('nsenter', command, { stdio: ['ignore', 'pipe', 'inherit'] }).stdout, 'data');
  }
  const up = (device: string, address: string): string =>
    `ip addr add ${address}/24 dev ${device}; ip link set ${device} up`;
  // CUBIC is the usual default, and keeps the queue full.
  const home = (device: string, address: string, gateway: string): string =>
    `ip link set lo up; ${up(device, address)}; ip route add default via ${gateway} congctl cubic`;
  const burst = Math.max(16_000, mbit * 1_250);
  const shape = (device: string): string =>
    `tc qdisc add dev ${device} root tbf rate ${mbit}mbit burst ${burst} latency ${queueMs}ms`;
  run(
    router,
    `ip link set far netns ${far}; ip link add in type veth peer name near netns ${process.pid}
    ${up('in', '10.0.1.2')}; ${up('out', '10.0.2.1')}; ${shape('in')}; ${shape('out')}
    echo 1 >/proc/sys/net/ipv4/ip_forward`,
  );
  // Without large segments, every packet is queued, dropped and counted by itself.
  run(process.pid, `${home('near', nearHost, '10.0.1.2')}; ip link set near gso_max_segs 1`);
  run(far, `${home('far', farHost, '10.0.2.1')}; ip link set far gso_max_segs 1`);
  return {
    atFarEnd: ['nsenter', '-n', '-t', `${far}`],
    carriedBytes: (end) => {
      const devices = readFileSync(`/proc/${end === 'far' ? far : 'self'}/net/dev`, 'utf8');
      return Number(new RegExp(`${end}: *(\\d+)`).exec(devices)?.[1]);
    },
  };
}

/** Returns the id of a process that holds a new network namespace. */
async function newNamespace(): Promise<number> {
  const { pid = 0 } = spawn('unshare', ['--net', 'sleep', '600'], { stdio: 'ignore' });
  const own = readlinkSync('/proc/self/ns/net');
  await until('a new namespace', () => readlinkSync(`/proc/${pid}/ns/net`) !== own);
  return pid;
}
