import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { ContinuousWriter } from './continuous-writer.ts';

type Step = (name: string, body: (t: TestContext) => Promise<void>, skip?: string | false) => void;

/**
 * Returns a function that declares tests which build on each other: after one failure the rest fail
 * at once. With a writer, each step prints its longest time without an acknowledged write.
 */
export function story(writer?: Pick<ContinuousWriter, 'isWriting' | 'takeLongestGapMs'>): Step {
  let brokenBy: string | undefined;
  return (name, body, skip = false) => {
    test(name, { skip }, async (t) => {
      if (brokenBy !== undefined) assert.fail(`an earlier step failed: ${brokenBy}`);
      try {
        await body(t);
      } catch (error) {
        brokenBy = name;
        throw error;
      }
      if (writer?.isWriting !== true) return;
      t.diagnostic(`longest time without an acknowledged write: ${writer.takeLongestGapMs()} ms`);
    });
  };
}
