/**
 * Runs the test files of its arguments in this process, in turn or FILES_AT_ONCE at a time. Each is
 * a group with its own hooks, whose tests run in turn.
 */
import { describe } from 'node:test';
import { pathToFileURL } from 'node:url';
import { sideBySide } from './reporter.ts';

const files = process.argv.splice(2);
const concurrency = Number(process.env['FILES_AT_ONCE'] ?? 1);

if (concurrency === 1) await declareFiles();
else await describe(sideBySide, { concurrency }, declareFiles);

async function declareFiles(): Promise<void> {
  for (const file of files) {
    await describe(file, { concurrency: 1 }, async () => {
      await import(pathToFileURL(file).href);
    });
  }
}
