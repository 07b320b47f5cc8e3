/** Runs `etcd-ts ctl` in this process, because starting Node.js takes longer than most commands. */

import { textOf } from '../../../src/base/text/go-text.ts';
import type { Input } from '../../../src/command-support/terminal/input.ts';
import { runCtlIn } from '../../../src/ctl/ctl.ts';
import type { CommandOptions, Outcome, RunningCommand } from './command.ts';

export class CommandWithin implements RunningCommand {
  readonly #options: CommandOptions;
  readonly #stdout: Buffer[] = [];
  readonly #stderr: string[] = [];
  #outcome: Promise<Outcome> | undefined;

  constructor(options: CommandOptions) {
    this.#options = options;
  }

  get printed(): string {
    return Buffer.concat(this.#stdout).toString() + this.#stderr.join('');
  }

  type(): void {
    throw new Error('type to a process');
  }

  signal(): void {
    throw new Error('signal a process');
  }

  endInput(text = ''): void {
    this.#outcome = this.#run(text);
    this.#outcome.catch(() => {}); // The rejection surfaces when it is awaited.
  }

  async outcome(): Promise<Outcome> {
    if (this.#outcome === undefined) throw new Error('it has had no input');
    return await this.#outcome;
  }

  async #run(text: string): Promise<Outcome> {
    const { args, env } = this.#options;
    const output = {
      lines: (lines: Iterable<string | Uint8Array>): void => {
        for (const line of lines) this.#stdout.push(Buffer.from(line), Buffer.from('\n'));
      },
      raw: (bytes: Uint8Array | string): void => void this.#stdout.push(Buffer.from(bytes)),
      complaint: (line: string): void => void this.#stderr.push(`${line}\n`),
    };
    const input = inputOf(text, output.raw);
    const code = await runCtlIn({ environment: env, output, input }, args);
    const stdout = Buffer.concat(this.#stdout);
    return { stdout, stderr: this.#stderr.join(''), end: `code ${code}` };
  }
}

function inputOf(text: string, ask: (prompt: string) => void): Input {
  let rest = text;
  const next = (): string => {
    const end = rest.indexOf('\n');
    const line = end === -1 ? rest : rest.slice(0, end);
    rest = end === -1 ? '' : rest.slice(end + 1);
    return line;
  };
  return {
    all: () => Buffer.from(rest),
    line: () => (rest.includes('\n') ? textOf(Buffer.from(next())) : undefined),
    word: () => next().trim().split(/\s/)[0] ?? '',
    secret: (prompt) => {
      ask(prompt);
      const answer = next().trim();
      ask('\n');
      return Promise.resolve(answer);
    },
  };
}
