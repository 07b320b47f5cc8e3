import { spawnSync } from 'node:child_process';

const namespaces = ['--net', '--pid', '--fork', '--kill-child'];

/**
 * Flags of `unshare` for a program with its own loopback and ports; its children end with it. Root
 * does without a user namespace, in which it could not enter another user's home.
 */
export const alone = works(namespaces) ? namespaces : ['--user', '--map-root-user', ...namespaces];

/** For node:test's `skip`: false where those flags work, else the reason. */
export function missingOwnNetwork(): string | false {
  return works(alone) ? false : 'no network namespace can be made here';
}

function works(flags: readonly string[]): boolean {
  return spawnSync('unshare', [...flags, 'ip', 'link', 'set', 'lo', 'up']).status === 0;
}
