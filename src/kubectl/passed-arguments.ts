import type { Flag } from '../command-line/flag-values.ts';
import { catalog, missingCommands } from '../ctl/catalog.ts';

/**
 * Sorts the words of `ctl` or `top` into `COMMAND [CLUSTER] OWN-FLAGS -- OTHERS`, so that people
 * may leave out the `--`. For example, `ctl get a -n ns` becomes `ctl -n ns -- get a`. All of the
 * plugin's own flags take a value.
 */
export function withArgumentSeparator(
  own: readonly Flag[],
  argv: readonly string[],
): readonly string[] {
  const flags: string[] = [];
  const words: string[] = [];
  const spellings = own.flatMap(({ name, short }) => [
    `--${name}`,
    ...(short ? [`-${short}`] : []),
  ]);
  const queue = [...argv];
  for (let word = queue.shift(); word !== undefined; word = queue.shift()) {
    if (word === '--') words.push(word, ...queue.splice(0));
    else if (spellings.includes(word)) flags.push(word, ...queue.splice(0, 1));
    else if (spellings.includes(/^(--[^=]+|-.)/.exec(word)?.[0] ?? '')) flags.push(word);
    else words.push(word);
  }
  const [command = '', first = '-', second, third = ''] = words;
  // In `kubectl etcd ctl get …`, `get` is taken for etcdctl's command. So a cluster that is named
  // `get` must be followed by `--`.
  const isEtcdctlCommand =
    'ctl'.startsWith(command) && isCommand(first) && !(second === '--' && isCommand(third));
  const head = words.splice(0, first.startsWith('-') || isEtcdctlCommand ? 1 : 2);
  if (words[0] === '--help' || words[0] === '-h') return [command, '--help'];
  return [...head, ...flags, ...(words[0] === '--' ? [] : ['--']), ...words];
}

function isCommand(word: string): boolean {
  return catalog.some(({ name }) => name === word) || Object.hasOwn(missingCommands, word);
}
