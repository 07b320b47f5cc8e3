/**
 * All stand-in members, in this process. Each listens on its pod's address, with the certificate of
 * its pod's Secret, and all share one instance of the server's own gRPC transport.
 */
import { constants } from 'node:crypto';
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { createServer, type Server, type Socket } from 'node:net';
import { basename } from 'node:path';
import { createServer as createTlsServer, type Server as TlsServer } from 'node:tls';
import { systemClock } from '../../src/base/clock.ts';
import { silentLog } from '../../src/base/log.ts';
import { Http2GrpcServer } from '../../src/etcd/transport/grpc/http2-grpc-server.ts';
import type { Call, Rpc } from '../../src/etcd/transport/rpc.ts';
import { ports } from '../../src/operator/resources/names.ts';
import { Code, EtcdError, StatusError } from '../../src/proto/errors.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import { servedEtcdVersion } from '../../src/version.ts';
import { type Container, type ContainerStart, flagIn, mountsOf } from './container.ts';
import { nameOf } from './control-plane.ts';
import { StandInCluster } from './stand-in-cluster.ts';
import { StandInMember, type UnaryMethod } from './stand-in-member.ts';

const DEFAULT_QUOTA_BYTES = 2 ** 31;

export class StandIns {
  /** By namespace. */
  readonly clusters = new Map<string, StandInCluster>();
  /** The running ones, by address. */
  readonly members = new Map<string, StandInMember>();
  /** How often each method was called. */
  readonly calls = new Map<string, number>();
  /** Methods that the operator called and that have no stand-in. */
  readonly unanswered = new Set<string>();
  /** The most learners that all clusters together had at one moment. */
  learnersMax = 0;
  readonly #acceptors = new Map<string, TlsServer>();
  readonly #grpc = new Http2GrpcServer({
    rpcs: this.#rpcs(),
    clock: systemClock,
    log: silentLog,
    receiveBytesMax: 2 ** 21,
    concurrentStreamsMax: 1_000,
  });
  readonly #probes = createHttpServer(({ url, socket }, response) => {
    const member = this.members.get(socket.localAddress ?? '');
    this.#count(`GET ${url}`);
    if (url === '/metrics') return void response.end(member?.metrics());
    if (url === '/version')
      return void response.end(JSON.stringify({ etcdserver: servedEtcdVersion }));
    response.writeHead(member?.cluster.isLed ? 200 : 503).end();
  });

  async start(start: ContainerStart): Promise<Container> {
    const { pod, address, args, onChange } = start;
    const { namespace } = nameOf(pod);
    const acceptor = this.#acceptors.get(namespace) ?? (await this.#newAcceptor(start));
    this.#acceptors.set(namespace, acceptor);
    const cluster = this.clusters.get(namespace) ?? founded(args);
    this.clusters.set(namespace, cluster);
    const peerUrl = flagIn(args, 'initial-advertise-peer-urls');
    const listed = cluster.started(peerUrl, flagIn(args, 'name'));
    const quotaBytes = Number(flagIn(args, 'quota-backend-bytes')) || DEFAULT_QUOTA_BYTES;
    this.members.set(address, new StandInMember(cluster, listed, quotaBytes));
    const sockets = new Set<Socket>();
    const listen = async (port: number, to: Pick<Server, 'emit'>): Promise<Server> => {
      const server = createServer({ noDelay: true }, (socket) => {
        sockets.add(socket);
        socket.on('error', () => {}).on('close', () => sockets.delete(socket));
        to.emit('connection', socket);
      });
      await once(server.listen(port, address), 'listening');
      return server;
    };
    const servers = [
      await listen(ports.client, acceptor),
      await listen(ports.metrics, this.#probes),
    ];
    const stopListening = cluster.onChange(onChange);
    const kill = (): void => {
      stopListening();
      for (const server of servers) server.close();
      for (const socket of sockets) socket.destroy();
      this.members.delete(address);
      cluster.stopped(listed);
    };
    return {
      isRunning: true,
      restarts: 0,
      kill,
      stop: () => Promise.resolve(kill()),
      get isReady() {
        return cluster.leader !== 0n && listed.isUp && !listed.isLearner;
      },
    };
  }

  /** The members of a cluster have one certificate. */
  async #newAcceptor({ pod, args, secret }: ContainerStart): Promise<TlsServer> {
    const mount = mountsOf(pod).find(({ path }) => flagIn(args, 'cert-file').startsWith(path));
    const files = await secret(mount?.secret ?? '');
    const [cert, key, ca] = ['cert-file', 'key-file', 'trusted-ca-file'].map(
      (flag) => files[basename(flagIn(args, flag))],
    );
    const options = {
      cert,
      key,
      ca,
      requestCert: ca !== undefined,
      ALPNProtocols: ['h2'],
      secureOptions: constants.SSL_OP_NO_TICKET,
    };
    return createTlsServer(options, (socket) => this.#grpc.accept(socket.on('error', () => {})));
  }

  #rpcs(): readonly Rpc[] {
    const all = Object.values(methods).flatMap(
      (service) => Object.values(service) as (UnaryMethod & { kind: string })[],
    );
    const unary = all.filter(({ kind }) => kind === 'unary');
    return [
      ...unary.map(
        (method): Rpc => ({
          kind: 'unary',
          path: method.path,
          handle: (request, call) => this.#answer(method, request, call),
        }),
      ),
      {
        kind: 'server-stream',
        path: methods.Failover.Observe.path,
        open: (stream, call) => this.#calledBy(call, 'Observe').observe(stream, call),
      },
    ];
  }

  #answer(method: UnaryMethod, request: Uint8Array, call: Call): Uint8Array {
    const answer = this.#calledBy(call, method.name).answer(method, request, call);
    if (answer === undefined) {
      this.unanswered.add(method.path);
      throw new StatusError(Code.unimplemented, `${method.name} has no stand-in`);
    }
    if (method.name === 'MemberAdd') {
      const listed = [...this.clusters.values()].flatMap(({ members }) => members);
      this.learnersMax = Math.max(this.learnersMax, listed.filter((one) => one.isLearner).length);
    }
    return answer;
  }

  #calledBy({ localAddress = '' }: Call, name: string): StandInMember {
    const member = this.members.get(localAddress.split(':')[0] ?? '');
    if (member === undefined) throw new EtcdError('Stopped');
    this.#count(name);
    return member;
  }

  #count(name: string): void {
    this.calls.set(name, (this.calls.get(name) ?? 0) + 1);
  }
}

function founded(args: readonly string[]): StandInCluster {
  const founders = flagIn(args, 'initial-cluster').split(',');
  const peerUrls = founders.map((one) => one.slice(one.indexOf('=') + 1));
  return new StandInCluster(flagIn(args, 'initial-cluster-token'), peerUrls);
}
