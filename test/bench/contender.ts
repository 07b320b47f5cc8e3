import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { installBundle } from '../support/processes/installed-bundle.ts';

/** One side of a pair: Go etcd or a version of etcd-ts. */
export type Contender = {
  readonly name: string;
  /** The `bin/etcd-ts` to run; undefined for Go etcd. */
  readonly launcher: string | undefined;
};

export const goEtcd: Contender = { name: 'Go etcd', launcher: undefined };

/**
 * Installs a checkout the way the image has it, as launcher and bundle without sources. The
 * checkout's sources are only read. A version that has no bundler runs from them.
 */
export function install(name: string, checkout: string): Contender {
  if (!existsSync(join(checkout, 'bin/etcd-ts'))) throw new Error(`${checkout} is not a checkout`);
  if (!existsSync(join(checkout, 'tools/bundle.ts'))) {
    return { name: `${name} (from sources)`, launcher: join(checkout, 'bin/etcd-ts') };
  }
  return { name, launcher: installBundle(checkout) };
}
