import { join, resolve } from 'node:path';
import { repositoryRoot } from './peers.ts';

/**
 * The `bin/etcd-ts` under test: this checkout's, which runs the sources, or the one that LAUNCHER
 * names. test/run/tools.ts names a bundle's.
 */
export const etcdTs = resolve(process.env['LAUNCHER'] ?? join(repositoryRoot, 'bin/etcd-ts'));
