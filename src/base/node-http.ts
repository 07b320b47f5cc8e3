import type { Agent as NodeAgent, OutgoingMessage } from 'node:http';

/**
 * Node's HTTP without its detour: an `import` of `node:http` reads every export, one of which is
 * the global WebSocket, and that compiles Node's whole fetch: thirty milliseconds of every start.
 */
export const { Agent, createServer, request } = process.getBuiltinModule('node:http');
export type Agent = NodeAgent;

/** Twenty milliseconds each: only who speaks TLS loads them. */
export const nodeHttps = () => process.getBuiltinModule('node:https');
export const nodeTls = () => process.getBuiltinModule('node:tls');

/** Resolves when a request or response can take more data, or has closed. */
export function drained(message: OutgoingMessage): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      message.off('drain', done);
      message.off('close', done);
      resolve();
    };
    message.on('drain', done);
    message.on('close', done);
  });
}
