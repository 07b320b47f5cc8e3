/** The commands of the README, as a reader types them. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../processes/peers.ts';

/**
 * The indented blocks under `heading`, with comments removed and continued lines joined. Throws if
 * it finds no block, since a test without commands would always pass.
 */
export function readmeBlocks(heading: string): readonly (readonly string[])[] {
  const text = readFileSync(join(repositoryRoot, 'README.md'), 'utf8');
  const section = text.split(/^#+ /mu).find((part) => part.startsWith(`${heading}\n`)) ?? '';
  const blocks = section.match(/(?:^ {4}.*\n)+/gmu) ?? [];
  const commands = blocks.map((block) =>
    block
      .replaceAll(/\\\n */gu, '')
      .split('\n')
      .map((line) => line.replace(/\s+#.*$/u, '').trim())
      .filter((line) => line !== ''),
  );
  if (commands.length === 0) throw new Error(`the README has no commands under "${heading}"`);
  return commands;
}
