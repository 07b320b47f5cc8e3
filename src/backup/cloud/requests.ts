/**
 * Retries and errors of requests to a cloud. The SDKs of Azure and Google are set to make only one
 * attempt, because their own retry rules differ by operation, and miss some answers that the
 * services document as temporary.
 */
import { randomInt } from 'node:crypto';
import { systemClock } from '../../base/clock.ts';

export const attemptsMax = 5;
/** A service that throttles needs time to scale up. These attempts pause for up to a minute. */
const throttledAttemptsMax = 8;
const retryAfterMsMax = 60_000;
/** The pause doubles with each attempt. Google allows only one write a second to the same name. */
const firstPauseMs = 250;
/** Neither SDK limits how long it looks for credentials. */
const loginMs = 60_000;
/**
 * Azure's SDK lists a reason for each source of credentials. The sources that a pod uses come
 * first, so the text can be cut.
 */
const reasonCharsMax = 800;

/** A service's error response. */
export type Refusal = {
  readonly status: number;
  readonly code: string;
  readonly message: string;
};

/** An error of either SDK. */
type Answered = {
  readonly response?: { readonly status: number; readonly headers?: Partial<Headers> };
};

export const wrongServerHint =
  'the endpoint may be another kind of server: check its host, port and path';

/**
 * A web console or a portal answers every request with a page and status 200. That must not be read
 * as "there are no backups".
 */
export function notAListing(): Error {
  return new Error(`the server answers 200, but not with a listing (${wrongServerHint})`);
}

/** The SDK found no credentials, or got no token for them. */
export class LoginFailure extends Error {
  override readonly name = 'LoginFailure';
}

/** Whether another attempt may succeed. `status` is undefined if no answer has come. */
export function isTemporary(error: unknown, status: number | undefined): boolean {
  if (status !== undefined) return [408, 429, 500, 502, 503, 504].includes(status);
  const { code } = error as NodeJS.ErrnoException;
  // These are the system's error codes, and Azure's codes for an answer that breaks off. A bad
  // certificate has none of them, and is not retried.
  return /^(?:E[A-Z]+|EAI_AGAIN|ERR_STREAM_PREMATURE_CLOSE|PARSE_ERROR|REQUEST_SEND_ERROR)$/.test(
    `${code}`,
  );
}

export async function withAttempts<T>(
  send: () => Promise<T>,
  isRetryable: (error: unknown) => boolean,
  stop?: AbortSignal,
): Promise<T> {
  for (let attempt = 1, pauseMs = firstPauseMs; ; attempt += 1, pauseMs *= 2) {
    try {
      return await until(stop, send);
    } catch (error) {
      const { response } = error as Answered;
      const isThrottled = [429, 503].includes(response?.status ?? 0);
      const isLast = attempt >= (isThrottled ? throttledAttemptsMax : attemptsMax);
      if (isLast || !isRetryable(error)) throw error;
      const askedMs = retryAfterMs(response?.headers?.get?.('retry-after') ?? '');
      await systemClock.after(Math.max(askedMs, randomInt(pauseMs, 2 * pauseMs)), stop);
    }
  }
}

/** Parses a `Retry-After` header, which has either seconds or a date. */
function retryAfterMs(text: string): number {
  const ms = /^\d+$/.test(text) ? Number(text) * 1_000 : Date.parse(text) - systemClock.wallMs();
  return Math.min(ms || 0, retryAfterMsMax);
}

/** Gets a token within a bounded time, or fails with the SDK's reason and the remedy. */
export async function logIn<T>(cloud: string, remedy: string, ask: () => Promise<T>): Promise<T> {
  return await until(systemClock.timeout(loginMs), ask).catch((cause: unknown) => {
    const reason = errorText(cause).slice(0, reasonCharsMax);
    throw new LoginFailure(`cannot log in to ${cloud}: ${reason} (${remedy})`, { cause });
  });
}

/** Stops waiting for `call` when `stop` aborts, even if the call itself takes no signal. */
function until<T>(stop: AbortSignal | undefined, call: () => Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    stop?.throwIfAborted();
    const onStop = (): void => reject(stop?.reason as Error);
    stop?.addEventListener('abort', onStop, { once: true });
    void call()
      .then(resolve, reject)
      .finally(() => stop?.removeEventListener('abort', onStop));
  });
}

/**
 * A storage service sends an error code with these statuses. Without a code, the endpoint is
 * probably another kind of server.
 */
export function endpointRemedy(status: number, code: string): string | undefined {
  if (code !== '' || ![400, 404, 405].includes(status)) return undefined;
  return wrongServerHint;
}

export function refusalText(server: string, refusal: Refusal, remedy: string | undefined): string {
  const said = [refusal.status, refusal.code, oneLine(refusal.message), remedy && `(${remedy})`];
  return `${server} answers ${said.filter(Boolean).join(' ')}`;
}

export function errorText(error: unknown): string {
  // The error for several failed addresses may have no message of its own.
  const { code, message, errors } = error as NodeJS.ErrnoException & { errors?: readonly Error[] };
  const words = message || errors?.map((one) => one.message).join(', ') || code;
  return oneLine(words ?? 'the server cannot be reached');
}

/** The query of each URL is removed, because a SAS token or an upload's id in it grants access. */
function oneLine(text: string): string {
  return text
    .replace(/(https?:\/\/[^\s?]*)\?\S*/g, '$1')
    .replace(/\s+/g, ' ')
    .trim();
}
