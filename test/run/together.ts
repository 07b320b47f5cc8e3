/** Runs the test files of its arguments in turn in this process, each as a group with its hooks. */
import { describe } from 'node:test';
import { pathToFileURL } from 'node:url';

for (const file of process.argv.splice(2)) {
  await describe(file, { concurrency: 1 }, async () => {
    await import(pathToFileURL(file).href);
  });
}
