/** Connections to a cloud: directly, or through the proxy that the environment names. */
import { Agent, type ClientRequest, type ClientRequestArgs } from 'node:http';
import { Agent as SecureAgent } from 'node:https';
import { connect, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type ConnectionOptions, connect as connectTls, createSecureContext } from 'node:tls';
import { type HostPort, type Proxy, proxyAdvice, proxyFor, tunnel } from '../../base/net/proxy.ts';
import type { Environment } from '../../command-support/session/global-flags.ts';
import { errorText } from './requests.ts';
import { withDefaultCas } from './sdk-logins.ts';

export const connectMs = 10_000;
export const silenceMs = 60_000;

export function httpProxyFor(
  scheme: 'http' | 'https',
  place: HostPort,
  environment: Environment,
): Proxy | undefined {
  if (place.host.endsWith('.localhost')) return undefined; // A bucket's name on loopback.
  const proxy = proxyFor(scheme, place, environment);
  return proxy?.scheme === 'http' ? proxy : undefined;
}

/**
 * Adds the advice to the existing error instead of wrapping it, because the SDKs decide by the
 * error's other fields whether to retry.
 */
export function addProxyAdvice(error: Error, proxy: Proxy, to: HostPort): void {
  const advice = ` (${proxyAdvice(proxy, to)})`;
  if (!error.message.endsWith(advice)) error.message = errorText(error) + advice;
}

/** Opens a TLS connection, through `HTTPS_PROXY` if that applies. */
export async function dialTls(to: ConnectionOptions, environment: Environment): Promise<Socket> {
  const place = { host: to.host ?? '', port: Number(to.port) };
  const proxy = httpProxyFor('https', place, environment);
  if (proxy === undefined) return connectTls(to);
  const socket = connect({ host: proxy.host, port: proxy.port, timeout: connectMs });
  socket.once('timeout', () => socket.destroy(new Error('no answer in time')));
  await tunnel(socket, proxy, place).catch((error: Error) => {
    addProxyAdvice(error, proxy, place);
    // `$retryable` makes Amazon's SDK try again, and `code` makes `withAttempts` try again.
    throw Object.assign(error, { $retryable: {}, code: 'ECONNABORTED' });
  });
  socket.setTimeout(0);
  return connectTls({ ...to, socket });
}

/**
 * HTTP agents with timeouts for the SDKs of Azure and Google, which would otherwise wait for ever
 * for a silent server. `ca` is trusted in addition to the usual CAs, because tokens come from
 * another host. Plain HTTP does not go through a proxy.
 */
export function agentsFor(ca: string | undefined, environment: Environment): (url: URL) => Agent {
  const trust = ca && { secureContext: createSecureContext({ ca: withDefaultCas(ca) }) };
  const plain = watching(new Agent({ keepAlive: true }), (to) =>
    Promise.resolve(connect(Number(to.port), to.host ?? '')),
  );
  const secure = watching(new SecureAgent({ keepAlive: true }), (to) =>
    dialTls({ ...(to as ConnectionOptions), ...trust }, environment),
  );
  return ({ protocol }) => (protocol === 'http:' ? plain : secure);
}

function watching(agent: Agent, dial: (to: ClientRequestArgs) => Promise<Socket>): Agent {
  agent.createConnection = (to, connected) => {
    const done = connected as (error: Error | null, socket?: Duplex) => void;
    dial(to).then((socket) => {
      socket.setNoDelay().setTimeout(silenceMs);
      socket.on('timeout', () => {
        const silence = new Error(`${to.host} has not answered for ${silenceMs / 1000} s`);
        socket.destroy(Object.assign(silence, { code: 'ETIMEDOUT' }));
      });
      done(null, socket);
    }, done);
    return undefined;
  };
  // The agent changes the timeout of an idle socket, so it is set again on reuse.
  const reuse = agent.reuseSocket.bind(agent);
  agent.reuseSocket = (socket: Socket, request: ClientRequest) => {
    reuse(socket.setTimeout(silenceMs), request);
  };
  return agent;
}
