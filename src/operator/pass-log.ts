import { AsyncLocalStorage } from 'node:async_hooks';
import type { Log, LogFields } from '../base/log.ts';
import { systemRandom } from '../base/random.ts';

/** Gives every log line of one pass the same id, whichever module writes it. */

const current = new AsyncLocalStorage<LogFields>();

export function inPass<T>(work: () => T): T {
  const id = systemRandom.below(2 ** 32);
  return current.run({ pass: id.toString(16).padStart(8, '0') }, work);
}

export function withPassFields(log: Log): Log {
  const at =
    (level: 'debug' | 'info' | 'warn' | 'error'): Log['info'] =>
    (message, fields) =>
      log[level](message, { ...current.getStore(), ...fields });
  const child = (caller: string): Log => withPassFields(log.child(caller));
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error'), child };
}
