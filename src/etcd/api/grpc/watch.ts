import { Code, type EtcdError, StatusError, statusText } from '../../../proto/errors.ts';
import { FIELD_BYTES_MAX } from '../../../proto/fields.ts';
import {
  decodeWatchRequest,
  WatchCreateRequest_FilterType as Filter,
  type WatchCreateRequest,
  type WatchRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import { limits } from '../../config/limits.ts';
import { endedFor } from '../../telemetry/calls/endings.ts';
import type { Call, RpcStream } from '../../transport/rpc.ts';
import type { ObservedStream } from '../observed-calls.ts';
import type { WatchCreate, WatchService, WatchStream } from '../service/watch.ts';
import { decodeMessage } from './interceptors.ts';
import { HEADER_BYTES_MAX, type ResponseHeader } from './response-header.ts';
import { UserStream } from './user-streams.ts';

/** Holds the header, watch id and fragment flag of a response during one synchronous write. */
const scratch = new Uint8Array(HEADER_BYTES_MAX + 2 * FIELD_BYTES_MAX);

/**
 * Serves the many watches of one stream: requests are handled in order and `WatchHub` writes the
 * responses. Requests are paused while the client is not reading.
 */
export function serveWatch(
  stream: RpcStream,
  call: Call,
  header: ResponseHeader,
  service: WatchService,
  observed: ObservedStream,
): void {
  const ofUser = stream instanceof UserStream ? stream : undefined;
  const watches = service.open({
    get client() {
      return observed.client;
    },
    send: (revision, start, rest) => {
      let at = header.begin(scratch, revision);
      for (let i = 0; i < start.length; i += 1) scratch[at++] = start[i] as number;
      observed.sent(at + rest.length);
      const hasRoom = stream.writeParts(scratch, at, rest);
      if (!hasRoom) stream.pause();
      return hasRoom;
    },
    drained: () => stream.drained().then(() => stream.resume()),
    fail: (error) => stream.fail(error),
    isCutOff: () => ofUser?.isCutOff() === true,
    readable: () => service.readableBy(ofUser?.userName),
    reopen: () => (canReopen(call) ? reopenWithCredentials() : undefined),
  });
  if (ofUser !== undefined) ofUser.beforeFailure = (reason) => watches.cancelProxied(reason);
  const onAbort = (): void => watches.fail(call.signal.reason as Error);
  if (call.signal.aborted) return onAbort();
  call.signal.addEventListener('abort', onAbort, { once: true });
  const requests = new WatchRequests(stream, watches, service, call, observed);
  stream.onMessage = (bytes) => {
    try {
      requests.take(decodeMessage(decodeWatchRequest, bytes));
    } catch (error) {
      watches.fail(error as Error);
    }
  };
  // A half-closed stream still receives its events; the JSON gateway depends on that.
  stream.onHalfClose = () => {};
}

/**
 * Handles the requests of one stream in order of arrival. Later requests wait while the permission
 * for a new watch is being checked. If too many wait, the stream is no longer read.
 */
class WatchRequests {
  readonly #stream: RpcStream;
  readonly #watches: WatchStream;
  readonly #service: WatchService;
  readonly #call: Call;
  readonly #observed: ObservedStream;
  /**
   * True if the stream began while authentication was disabled, so its client could not have a
   * token.
   */
  readonly #predatesAuth: boolean;
  #waiting: WatchRequest[] = [];
  #isAsking = false;

  constructor(
    stream: RpcStream,
    watches: WatchStream,
    service: WatchService,
    call: Call,
    observed: ObservedStream,
  ) {
    this.#stream = stream;
    this.#watches = watches;
    this.#service = service;
    this.#call = call;
    this.#observed = observed;
    this.#predatesAuth = !service.needsPermission && canReopen(call);
  }

  take(request: WatchRequest): void {
    if (!this.#isAsking && !this.#mustAsk(request)) return this.#handle(request);
    if (this.#waiting.push(request) >= limits.watchRequestsWaitingMax) this.#stream.pause();
    if (!this.#isAsking) void this.#work();
  }

  #mustAsk(request: WatchRequest): boolean {
    return request.createRequest !== undefined && this.#service.needsPermission;
  }

  async #work(): Promise<void> {
    this.#isAsking = true;
    try {
      for (let next = this.#waiting.shift(); next; next = this.#waiting.shift()) {
        const create = next.createRequest;
        const isAsked = create !== undefined && this.#service.needsPermission;
        const refusal = isAsked ? await this.#service.refusalOf(create, this.#call) : undefined;
        if (refusal !== undefined && this.#predatesAuth) throw reopenWithCredentials();
        this.#handle(next, refusal);
      }
    } catch (error) {
      this.#watches.fail(error as Error);
    }
    this.#isAsking = false;
    // If the stream is full of unsent responses, it is resumed later, once they have been sent.
    if (!this.#watches.isFull) this.#stream.resume();
  }

  /** A request without content is ignored, as etcd does. */
  #handle(request: WatchRequest, refusal?: EtcdError): void {
    const { createRequest, cancelRequest, progressRequest } = request;
    if (createRequest !== undefined) this.#create(createRequest, refusal);
    else if (cancelRequest !== undefined) this.#watches.cancel(cancelRequest.watchId);
    else if (progressRequest !== undefined) this.#watches.requestProgress();
  }

  #create(request: WatchCreateRequest, refusal: EtcdError | undefined): void {
    this.#observed.watches(this.#watches);
    this.#observed.asked(request, refusal);
    const reason = refusal && statusText(refusal.code, refusal.message);
    this.#watches.create(watchCreate(request), reason);
  }
}

/** Only gRPC clients resume their watches on a new stream. */
function canReopen(call: Call): boolean {
  return !call.viaGateway && call.isInner !== true;
}

/**
 * A stream's credentials are fixed when it opens, so etcd refuses all further watches on a stream
 * that is older than authentication. After UNAVAILABLE, a client logs in, opens another stream and
 * resumes its watches there.
 */
function reopenWithCredentials(): StatusError {
  const message = 'etcdserver: authentication was enabled, open a new watch stream';
  return endedFor('auth-enabled', new StatusError(Code.unavailable, message));
}

/** Keys are copied: the watcher outlives the buffer that the request arrived in. */
function watchCreate(request: WatchCreateRequest): WatchCreate {
  return {
    key: request.key.slice(),
    rangeEnd: request.rangeEnd.slice(),
    startRevision: request.startRevision,
    watchId: request.watchId,
    prevKv: request.prevKv,
    noPut: request.filters.includes(Filter.NOPUT),
    noDelete: request.filters.includes(Filter.NODELETE),
    progressNotify: request.progressNotify,
    fragment: request.fragment,
  };
}
