/** `make failover`: runs table.ts on the bundle, and in a network of its own if it can have one. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { alone, missingOwnNetwork } from '../../support/network/own-network.ts';
import { installBundle } from '../../support/processes/installed-bundle.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';

const env = { ...process.env, LAUNCHER: process.env['LAUNCHER'] ?? installBundle(repositoryRoot) };
const table = [process.execPath, join(import.meta.dirname, 'table.ts')];
const missing = missingOwnNetwork();
if (missing !== false) console.log(`cuts: left out, ${missing}`);
const [program = '', ...args] =
  missing === false ? ['unshare', ...alone, '--mount-proc', ...table, '--own-network'] : table;
process.exitCode = spawnSync(program, args, { env, stdio: 'inherit' }).status ?? 1;
