/** Runs the test files of its arguments in this process, in turn. Each is a group with its own hooks. */
import { describe } from 'node:test';
import { pathToFileURL } from 'node:url';

for (const file of process.argv.splice(2)) {
  await describe(file, async () => {
    await import(pathToFileURL(file).href);
  });
}
