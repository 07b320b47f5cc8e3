/** One step of a program, as plain data that can be dropped, shrunk, printed and parsed. */

/** The transport of a request. */
export type Way = 'grpc' | 'json';

/** Chooses a request's token: the user's latest, or an unusual one. */
export type Actor = { readonly user: string; readonly token?: TokenKind };

/** `other` is the token that the other server issued for the same login. */
export type TokenKind = 'oldest' | 'garbage' | 'other';

type Asked = { readonly as?: Actor | undefined };

export type Operation = Asked &
  (
    | {
        readonly kind: 'call';
        readonly path: string;
        readonly request: object;
        readonly way: Way;
        /** A seed that picks the JSON notation. */
        readonly style?: number;
        /** The name by which later requests refer to the lease or member id chosen here. */
        readonly label?: string;
      }
    /** A raw JSON body, for input that no encoder would produce. */
    | { readonly kind: 'body'; readonly route: string; readonly body: string }
    /** A raw gRPC message. */
    | { readonly kind: 'bytes'; readonly path: string; readonly bytes: Uint8Array }
    /** A call with a finite response stream. */
    | {
        readonly kind: 'stream';
        readonly path: string;
        readonly request: object;
        readonly way: Way;
      }
    | { readonly kind: 'keep-alive'; readonly requests: readonly object[]; readonly way: Way }
    | { readonly kind: 'login'; readonly name: string; readonly password: string }
    /**
     * Requests on the numbered watch stream, which is opened on first use. A JSON stream accepts
     * requests only when it is opened.
     */
    | {
        readonly kind: 'watch';
        readonly stream: number;
        readonly requests: readonly object[];
        readonly way: Way;
      }
    /** Waits until every watch has delivered all its events. */
    | { readonly kind: 'sync' }
    /** Removes all keys, leases, learners, alarms and streams between two programs. */
    | { readonly kind: 'reset' }
    /** Stops or kills both servers, and restarts them on their data. */
    | { readonly kind: 'restart'; readonly signal: 'SIGKILL' | 'SIGTERM' }
    /** A lease expires, together with its keys. */
    | {
        readonly kind: 'expiry';
        readonly ID: bigint;
        readonly TTL: number;
        readonly keys: readonly Uint8Array[];
        readonly way: Way;
      }
    /** A downgrade is enabled, takes effect, and is cancelled. */
    | { readonly kind: 'downgrade'; readonly version: string; readonly way: Way }
    /** Leases queue for one lock or election, and then leave in a given order. */
    | {
        readonly kind: 'queue';
        readonly of: 'lock' | 'election';
        readonly name: Uint8Array;
        readonly leases: readonly bigint[];
        readonly leave: readonly Leave[];
        readonly way: Way;
      }
  );

/** The queue's `nth` lease leaves, by releasing what it holds or by being revoked. */
export type Leave = { readonly nth: number; readonly how: 'release' | 'revoke' };

export type Program = readonly Operation[];

/**
 * A value that is resolved at run time, so that a program keeps its meaning when earlier operations
 * are dropped.
 */
export type Symbolic =
  /** The current revision, the compacted one, or one between them, with an offset. */
  | { readonly $: 'now' | 'compacted'; readonly plus: number }
  | { readonly $: 'between'; readonly permille: number }
  /** An id that the server chose: this member's, or the result of the labelled call. */
  | { readonly $: 'self' }
  | { readonly $: 'made'; readonly label: string }
  /** The member's own peer URL. */
  | { readonly $: 'peer-url' };

/** A placeholder for a number, id or URL in a request. */
export function symbol<T>(value: Symbolic): T {
  return value as unknown as T;
}

export type Known = {
  readonly revision: number;
  readonly compacted: number;
  readonly self: bigint;
  readonly peerUrl: string;
  readonly made: ReadonlyMap<string, bigint>;
};

/** No lease or member has this id. */
const unknownId = 4_242n;

/** Resolves the request's placeholders for one server. */
export function resolve<T>(value: T, known: Known): T {
  return resolved(value, known) as T;
}

function resolved(value: unknown, known: Known): unknown {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value;
  if (Array.isArray(value)) return value.map((item) => resolved(item, known));
  if ('$' in value) return valueOf(value as Symbolic, known);
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [name, resolved(field, known)]),
  );
}

function valueOf(symbolic: Symbolic, known: Known): number | bigint | string {
  const { revision, compacted } = known;
  switch (symbolic.$) {
    case 'now':
      return revision + symbolic.plus;
    case 'compacted':
      return compacted + symbolic.plus;
    case 'between':
      return compacted + Math.round(((revision - compacted) * symbolic.permille) / 1_000);
    case 'self':
      return known.self;
    case 'made':
      return known.made.get(symbolic.label) ?? unknownId;
    case 'peer-url':
      return known.peerUrl;
  }
}

/** A program as JSON text, one operation per line. */
export function toText(program: Program): string {
  return `[\n${program.map((operation) => `  ${lineOf(operation)}`).join(',\n')}\n]\n`;
}

export function lineOf(value: unknown): string {
  return JSON.stringify(value, (_name, field: unknown) => {
    if (typeof field === 'bigint') return { $big: field.toString() };
    if (field instanceof Uint8Array) return bytesJson(field);
    return field;
  });
}

/** Run-length encodes a repeated byte, which is what values near a limit consist of. */
function bytesJson(bytes: Uint8Array): object {
  const first = bytes.subarray(0, 1);
  const isUniform = bytes.length > 100 && bytes.every((byte) => byte === first[0]);
  const text = Buffer.from(isUniform ? first : bytes).toString('latin1');
  return isUniform ? { $bytes: text, times: bytes.length } : { $bytes: text };
}

export function fromText(text: string): Program {
  return JSON.parse(text, (_name, field: unknown) => {
    if (typeof field !== 'object' || field === null) return field;
    if ('$big' in field) return BigInt(field.$big as string);
    if (!('$bytes' in field)) return field;
    const { $bytes, times = 1 } = field as { $bytes: string; times?: number };
    return Uint8Array.from(Buffer.from($bytes.repeat(times), 'latin1'));
  }) as Program;
}
