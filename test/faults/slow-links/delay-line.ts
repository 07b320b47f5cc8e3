/**
 * Passes packets between two TUN devices, late. Many kernels lack netem, and a TCP proxy would hide
 * the delay from congestion control. Arguments: the delay in milliseconds, and both descriptors.
 */
import { read, writeSync } from 'node:fs';

const [delayMs = 0, one = 0, other = 0] = process.argv.slice(2).map(Number);

function pass(from: number, to: number): void {
  const scratch = Buffer.alloc(65_536);
  const next = (): void =>
    read(from, scratch, 0, scratch.length, null, (error, bytes) => {
      if (error !== null) throw error;
      setTimeout(deliver, delayMs, to, Buffer.from(scratch.subarray(0, bytes)));
      next();
    });
  next();
}

function deliver(to: number, packet: Buffer): void {
  try {
    writeSync(to, packet);
  } catch (error) {
    // The other device is not up yet.
    if ((error as NodeJS.ErrnoException).code !== 'EIO') throw error;
  }
}

pass(one, other);
pass(other, one);
console.log('ready');
