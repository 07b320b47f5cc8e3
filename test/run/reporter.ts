/** A reporter for node:test that writes one `Outcome` for each test, as a line of JSON. */
import { join } from 'node:path';
import type { TestEvent } from 'node:test/reporters';

export type Outcome = {
  readonly kind: 'passed' | 'failed' | 'skipped';
  readonly name: string;
  /** The cause of a failure, or the reason for a skip. */
  readonly why: string;
  readonly seconds: number;
  /** The test's file, if its process ran several. */
  readonly file?: string;
};

/** A report that lacks it is of a process that ended early, even if with exit code 0. */
export const lastLine = 'end';
export const together = join(import.meta.dirname, 'together.ts');

// oxlint-disable-next-line import/no-default-export -- node:test loads a reporter's default export.
export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  let shared: { readonly file: string; readonly kinds: Set<Outcome['kind']> } | undefined;
  for await (const event of events) {
    let outcome = outcomeOf(event);
    if (event.type === 'test:start' && event.data.file === together) {
      shared = { file: event.data.name, kinds: new Set() };
    } else if (event.type === 'test:pass' && event.data.file === together) {
      if (shared?.kinds.size === 0)
        outcome = { kind: 'failed', name: shared.file, why: 'the file has no test', seconds: 0 };
    } else if (event.type === 'test:fail' && event.data.file === together) {
      if (shared?.kinds.has('failed')) continue;
    }
    if (outcome === undefined) continue;
    shared?.kinds.add(outcome.kind);
    yield `${JSON.stringify({ ...outcome, file: shared?.file })}\n`;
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
