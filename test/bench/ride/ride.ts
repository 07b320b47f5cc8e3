/**
 * `make ride`: installs what table.ts needs, and runs it with a network and mounts of its own.
 *
 *   ROWS_ONLY=cut-leader,flapping   runs only these cases
 *   SERVERS_ONLY=etcd-ts            runs only this server; the other is `go`
 *   LAUNCHER=PATH/bin/etcd-ts       tests the server of another checkout
 *   TRIALS=5                        repeats the four events that the README quotes. Five or more,
 *                                   without the variables above, rewrite the published table
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { missingCommonClients } from '../../clients/python-packages.ts';
import { cannotSlowDown } from '../../faults/slow-machine.ts';
import { hasProgram, tools } from '../../run/tools.ts';

const env = { ...process.env, ...tools.bundle(process.env) };
tools.nft(env);
tools.ip(env);
const missing =
  cannotSlowDown() || (!hasProgram('nft') && 'needs nft on PATH') || missingCommonClients();
if (missing !== false) throw new Error(missing);

// Only a whole run of this checkout, with enough trials for a median, changes the documents.
const { ROWS_ONLY, SERVERS_ONLY, LAUNCHER, TRIALS } = process.env;
const isPublished = (ROWS_ONLY ?? SERVERS_ONLY ?? LAUNCHER) === undefined && Number(TRIALS) >= 5;
const table = [process.execPath, join(import.meta.dirname, 'table.ts')];
if (isPublished) table.push('--publish');
const args = ['--net', '--mount', 'sh', '-c', 'ip link set lo up && exec "$0" "$@"', ...table];
process.exitCode = spawnSync('unshare', args, { env, stdio: 'inherit' }).status ?? 1;
