export type Outcome = 'passed' | 'failed' | 'skipped';

/**
 * Reads a test's outcome from the output of `go test -v`. Go prints PASS for a test whose subtests
 * all skip, so a pass counts only if one of its innermost subtests has passed.
 */
export function outcomeOf(name: string, output: string): Outcome {
  const results = Array.from(
    output.matchAll(/--- (PASS|SKIP|FAIL): (\S+) /g),
    ([, verdict, path = '']) => ({ verdict, path }),
  );
  const own = results.find(({ path }) => path === name)?.verdict;
  if (own === undefined || own === 'FAIL') return 'failed';
  const isInnermost = (path: string): boolean =>
    !results.some((other) => other.path.startsWith(`${path}/`));
  const hasRun = results.some(({ verdict, path }) => verdict === 'PASS' && isInnermost(path));
  return own === 'PASS' && hasRun ? 'passed' : 'skipped';
}
