import { assert } from '../../../base/assert.ts';
import type { MethodDescriptor } from '../../../proto/descriptor.ts';
import { Code, EtcdError, StatusError } from '../../../proto/errors.ts';
import { DecodeError } from '../../../proto/wire.ts';
import type { Answer } from '../../consensus/consensus.ts';
import type { Call, Reply, Rpc, RpcStream, StreamRpc, UnaryRpc } from '../../transport/rpc.ts';
import { type ObservedCalls, ObservedStream } from '../observed-calls.ts';
import type { Access } from '../service/access.ts';
import type { ConnectedClients } from '../service/connected-clients.ts';
import { LeaderStreams, type LeaderStreamsOptions, requiresLeader } from './leader-streams.ts';
import type { ResponseHeader } from './response-header.ts';
import { UserStreams } from './user-streams.ts';

/** The rights that a method requires while authentication is enabled. */
type Rights =
  | 'anyone'
  /** Any authenticated user; checked here. */
  | 'user'
  /** A user with the root role; checked here. */
  | 'root'
  /** Permission for the keys: the service checks reads, the applier checks writes. */
  | 'per-key'
  /** Checked by apply/auth.ts, against the users and roles at that point in the log. */
  | 'at-apply'
  /** A user with the root role. The service checks it, because peers forward to it directly. */
  | 'root-in-service';

/** An `Answer` gets the response header prepended; bytes are sent as they are. */
type Response = Answer | Uint8Array;

type UnaryRow<Request> = {
  /** Whether a learner serves the request; by default it refuses. */
  readonly onLearner?: (request: Request) => boolean;
  /** A step that runs before the rights check, as in etcd, so that its error takes precedence. */
  readonly before?: (request: Request, call: Call) => void | Promise<void>;
  readonly rights: Rights | ((request: Request) => Rights);
  /** A `per-key` method may return undefined and answer through `reply`, to avoid a promise. */
  readonly serve: (
    request: Request,
    call: Call,
    reply: Reply,
  ) => Response | Promise<Response> | undefined;
};

type ServerStreamRow<Request> = {
  readonly onLearner?: () => boolean;
  readonly rights: Rights;
  /** Ends the stream itself; an exception or a rejection fails it. */
  readonly serve: (request: Request, call: Call, stream: RpcStream) => void | Promise<void>;
};

type BidiStreamRow = {
  readonly onLearner?: () => boolean;
  /** etcd checks each message of such a stream, never the stream as a whole. */
  readonly rights: 'anyone' | 'per-key';
  readonly open: StreamRpc['open'];
};

type RowsByKind<Request> = {
  readonly unary: UnaryRow<Request>;
  readonly 'server-stream': ServerStreamRow<Request>;
  readonly 'bidi-stream': BidiStreamRow;
};

/** The type of a generated method's row in the RPC table. */
export type RowOf<Method> =
  Method extends MethodDescriptor<infer Request> ? RowsByKind<Request>[Method['kind']] : never;

export type InterceptorOptions = LeaderStreamsOptions & {
  /** Counts a request by the API version that the client says it speaks. */
  readonly countRequest: (type: 'unary' | 'stream', clientApiVersion: string) => void;
};

/**
 * Matches the Lock and Election methods. `etcd-ts top` and the audit log do not see these calls.
 * They see the KV and Watch calls that these methods make, which name the real keys and revisions.
 */
const madeOfOtherCalls = /^\/v3(lock|election)pb\./;

/**
 * Matches lease renewals and logins, for which etcd's client requires a leader. The client moves
 * such a call to another member only if it gets the refusal of a draining member (one that sends
 * its clients away under `--drain-when-unhealthy`). So a draining member answers these calls with
 * that refusal instead of NoLeader.
 */
const keepsLeases = /\/(LeaseKeepAlive|Authenticate)$/;

/** A probe's connection is not reported as a client. */
const probes = /^\/grpc\.health\./;

/**
 * Runs the steps that precede every handler, in etcd's order: decoding, the learner filter,
 * metadata (a client may require a known leader), and rights.
 */
export class Interceptors {
  readonly #options: InterceptorOptions;
  readonly #access: Access;
  readonly #clients: ConnectedClients;
  readonly #header: ResponseHeader;
  readonly #observed: ObservedCalls;
  readonly #leaderStreams: LeaderStreams;
  readonly #userStreams: UserStreams;

  constructor(
    options: InterceptorOptions,
    { access, clients }: { readonly access: Access; readonly clients: ConnectedClients },
    header: ResponseHeader,
    observed: ObservedCalls,
  ) {
    this.#observed = observed;
    this.#options = options;
    this.#access = access;
    this.#clients = clients;
    this.#header = header;
    this.#leaderStreams = new LeaderStreams(options);
    this.#userStreams = new UserStreams(access, options.clock);
  }

  /** Binds the methods of one service to their rows, which `RowOf` has already type-checked. */
  bind(
    methods: Readonly<Record<string, MethodDescriptor>>,
    rows: Readonly<Record<string, object>>,
  ): Rpc[] {
    return Object.values(methods).map((method) => {
      const row = rows[method.name];
      switch (method.kind) {
        case 'unary':
          return this.unary(method, row as UnaryRow<object>);
        case 'server-stream':
          return this.#serverStream(method, row as ServerStreamRow<object>);
        case 'bidi-stream': {
          const { open, onLearner } = row as BidiStreamRow;
          return this.#stream(method.kind, method.path, open, onLearner);
        }
      }
    });
  }

  unary<T>({ name, path, decodeRequest }: MethodDescriptor<T>, row: UnaryRow<T>): UnaryRpc {
    const { consensus } = this.#options;
    const serve = this.#guarded(row);
    const isProbe = probes.test(path);
    const encode = (response: Response): Uint8Array =>
      response instanceof Uint8Array ? response : this.#header.prepend(response);
    const answer = (request: T, call: Call, reply: Reply): ReturnType<UnaryRpc['handle']> => {
      if (consensus.isLearner && row.onLearner?.(request) !== true) throw notForLearners();
      if (!isProbe) this.#clients.called(call);
      this.#checkMetadata('unary', path, call);
      const response = serve(request, call, reply);
      if (response === undefined) return undefined;
      return response instanceof Promise ? response.then(encode) : encode(response);
    };
    const observed = this.#observed;
    const isObserved = !madeOfOtherCalls.test(path);
    const handle: UnaryRpc['handle'] = (bytes, call, reply) => {
      const request = decodeRequest(bytes);
      if (!observed.isOn || !isObserved) return answer(request, call, reply);
      return observed.unary(name, request, bytes.length, call, reply, answer);
    };
    return { kind: 'unary', path, handle };
  }

  /** Puts `before` and the rights check in front of `serve`. Range and Put get no wrapper. */
  #guarded<T>({ before, rights, serve }: UnaryRow<T>): UnaryRow<T>['serve'] {
    if (before === undefined && rights === 'per-key') return serve;
    const checkThenServe = async (request: T, call: Call, reply: Reply): Promise<Response> => {
      if (before !== undefined) await before(request, call);
      const check = this.#checkRights(typeof rights === 'string' ? rights : rights(request), call);
      if (check !== undefined) await check;
      const response = serve(request, call, reply);
      assert(response !== undefined, 'a guarded method returns its response');
      return await response;
    };
    return (request, call, reply) =>
      before !== undefined || this.#access.isEnabled
        ? checkThenServe(request, call, reply)
        : serve(request, call, reply);
  }

  /** Returns undefined when there is nothing to check here. */
  #checkRights(rights: Rights, call: Call): Promise<void> | undefined {
    if (!this.#access.isEnabled) return undefined;
    switch (rights) {
      case 'user':
        return this.#access.requireUser(call);
      case 'root':
        return this.#access.requireRoot(call);
      case 'anyone':
      case 'per-key':
      case 'at-apply':
      case 'root-in-service':
        return undefined;
    }
  }

  #serverStream<T>(method: MethodDescriptor<T>, row: ServerStreamRow<T>): StreamRpc {
    const serve = async (bytes: Uint8Array, call: Call, stream: RpcStream): Promise<void> => {
      // The request is copied because the stream outlives the buffer that it arrived in.
      const request = decodeMessage(method.decodeRequest, bytes.slice());
      const check = this.#checkRights(row.rights, call);
      const observed = new ObservedStream(this.#observed, method.name, call);
      try {
        if (check !== undefined) await check;
      } catch (error) {
        observed.asked(request, error);
        throw error;
      }
      if (row.rights === 'root') observed.asked(request);
      await row.serve(request, call, stream);
    };
    const open: StreamRpc['open'] = (stream, call) => {
      stream.onMessage = (bytes) => {
        serve(bytes, call, stream).catch((error: unknown) => stream.fail(error));
      };
    };
    return this.#stream('server-stream', method.path, open, row.onLearner);
  }

  #stream(
    kind: StreamRpc['kind'],
    path: string,
    serve: StreamRpc['open'],
    onLearner: (() => boolean) | undefined,
  ): StreamRpc {
    const open = (stream: RpcStream, call: Call): void => {
      if (this.#options.consensus.isLearner && onLearner?.() !== true) throw notForLearners();
      if (!probes.test(path)) this.#clients.called(call);
      this.#checkMetadata('stream', path, call);
      // The bidirectional streams are watches and lease renewals, which depend on a leader. The
      // other streams need only this member.
      const led = this.#leaderStreams.bind(stream, call, kind === 'bidi-stream');
      const bound = this.#userStreams.bind(led.stream, led.call);
      if (bound === undefined) return serve(led.stream, led.call);
      try {
        serve(bound, bound.call);
      } catch (error) {
        bound.fail(error);
      }
    };
    return { kind, path, open };
  }

  #checkMetadata(type: 'unary' | 'stream', path: string, call: Call): void {
    const version = call.metadata('client-api-version') ?? 'unknown';
    // Bytes that are not UTF-8 arrive as replacement characters.
    if (version.includes('\uFFFD')) throw new EtcdError('InvalidClientAPIVersion');
    if (call.isInner !== true) this.#options.countRequest(type, version);
    const { consensus } = this.#options;
    // etcd's client gives up a watch on NoLeader, so a leadership transfer must not cause that
    // error.
    if (requiresLeader(call) && consensus.leader === 0n && !consensus.health.expectsLeader) {
      if (consensus.refusal !== undefined && keepsLeases.test(path)) throw consensus.refusal;
      throw new EtcdError('NoLeader');
    }
  }
}

/** Decodes a stream message; a malformed one throws Internal with gRPC-Go's message. */
export function decodeMessage<T>(decode: (bytes: Uint8Array) => T, bytes: Uint8Array): T {
  try {
    return decode(bytes);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    const message = `grpc: failed to unmarshal the received message: ${error.message}`;
    throw new StatusError(Code.internal, message);
  }
}

function notForLearners(): EtcdError {
  return new EtcdError('NotSupportedForLearner');
}
