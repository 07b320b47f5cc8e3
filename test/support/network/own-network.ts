import { spawnSync } from 'node:child_process';

/** Flags of `unshare` for a program with its own loopback and ports; its children end with it. */
export const alone = ['--user', '--map-root-user', '--net', '--pid', '--fork', '--kill-child'];

/** For node:test's `skip`: false where those flags work, else the reason. */
export function missingOwnNetwork(): string | false {
  const { status } = spawnSync('unshare', [...alone, 'ip', 'link', 'set', 'lo', 'up']);
  return status === 0 ? false : 'no network namespace can be made here';
}
