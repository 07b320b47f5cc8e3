/** A reporter for node:test that writes one `Outcome` for each test, as a line of JSON. */
import type { TestEvent } from 'node:test/reporters';

export type Outcome = {
  readonly kind: 'passed' | 'failed' | 'skipped';
  readonly name: string;
  /** The cause of a failure, or the reason for a skip. */
  readonly why: string;
  readonly seconds: number;
};

/** A report that lacks it is of a process that ended early, even if with exit code 0. */
export const lastLine = 'end';

// oxlint-disable-next-line import/no-default-export -- node:test loads a reporter's default export.
export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  for await (const event of events) {
    const outcome = outcomeOf(event);
    if (outcome !== undefined) yield `${JSON.stringify(outcome)}\n`;
  }
  yield `${lastLine}\n`;
}

function outcomeOf(event: TestEvent): Outcome | undefined {
  if (event.type !== 'test:pass' && event.type !== 'test:fail') return undefined;
  const { name, skip, todo, details } = event.data;
  const test = { name, seconds: details.duration_ms / 1_000 };
  // A test marked `todo` may fail without failing its file, so it counts as skipped.
  const reason = skip ?? todo ?? false;
  if (reason !== false) {
    return { ...test, kind: 'skipped', why: reason === true ? 'no reason given' : reason };
  }
  if (event.type === 'test:fail') {
    return { ...test, kind: 'failed', why: causes(event.data.details.error.cause) };
  }
  // A group passes even if all of its tests were skipped.
  return details.type === 'suite' ? undefined : { ...test, kind: 'passed', why: '' };
}

function causes(error: unknown, depth = 3): string {
  if (!(error instanceof Error)) return String(error);
  if (error.cause === undefined || depth === 0) return error.message;
  return `${error.message}\nbecause ${causes(error.cause, depth - 1)}`;
}
