/** Takes the clients' address away, in a network namespace that silence.test.ts has made. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { Scene } from './scene.ts';
import { transports } from './transports.ts';

const address = '192.0.2.1';
/** TCP keepalive takes 165 s. */
const limitMs = 240_000;

assert.deepEqual(Object.keys(networkInterfaces()), [], 'the network must be a new one');
execFileSync('ip', ['link', 'set', 'lo', 'up']);
execFileSync('ip', ['address', 'add', address, 'dev', 'lo']);
// With unsent data there are no keepalive probes, and Linux retries for 15 minutes or more.
writeFileSync('/proc/sys/net/ipv4/tcp_retries2', '2');

// On a shared member, hashes of one transport that end would hide the pins that the next one takes.
const scenes: Scene[] = [];
for (const transport of transports) {
  const scene = await Scene.start();
  scenes.push(scene);
  await scene.open(transport, address);
}
execFileSync('ip', ['address', 'delete', `${address}/32`, 'dev', 'lo']);
await Promise.all(scenes.map((scene) => scene.backAtBase(0, limitMs)));
for (const scene of scenes) await scene.close();
// The clients never learn that their connections are gone.
process.exit(0);
