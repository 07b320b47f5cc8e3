import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

let gc: NodeJS.GCFunction | undefined;

/** V8's garbage collector, as a function. */
export function collector(): NodeJS.GCFunction {
  if (gc !== undefined) return gc;
  // While this flag is set, V8 rejects all cached code; so it is set only for this moment.
  setFlagsFromString('--expose-gc');
  gc = runInNewContext('gc') as NodeJS.GCFunction;
  setFlagsFromString('--no-expose-gc');
  return gc;
}
