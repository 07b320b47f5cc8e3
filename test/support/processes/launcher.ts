import { join, resolve } from 'node:path';
import { repositoryRoot } from './peers.ts';

/**
 * The `bin/etcd-ts` under test: this checkout's, which runs the sources, or the one that LAUNCHER
 * names. `.ci/run` names a bundle's, because users run that and it starts three times as fast.
 */
export const etcdTs = resolve(process.env['LAUNCHER'] ?? join(repositoryRoot, 'bin/etcd-ts'));
