export type EndingRow = {
  /** The message of the log line: what was ended, and why. */
  readonly line: string;
  /** `info` is for what happens in a healthy cluster with healthy clients. */
  readonly level: 'info' | 'warn';
  /** For the manual, in Markdown: the exact condition, and what the other side sees. */
  readonly when: string;
  readonly result: string;
};

const connections = {
  'connection-limit': {
    line: 'closed a connection: the member has no descriptor or memory for another',
    level: 'warn',
    when: 'The [limit of connections](server.md#file-descriptors) is reached, and the new one is not an HTTP probe. Probes have 32 spare slots; if all are taken, a new connection displaces an older one.',
    result: 'closed',
  },
  'connection-displaced': {
    line: 'closed a connection: another address needs its descriptor',
    level: 'warn',
    when: 'At that limit, the address has four times as many connections as a new client.',
    result: 'its newest connection is closed',
  },
  'memory-exhausted': {
    line: 'closed a connection: its address holds the most of the exhausted memory',
    level: 'warn',
    when: 'The [memory for clients](server.md#fair-queuing) has run out.',
    result: 'its largest connection is closed',
  },
  'silent-connection': {
    line: 'closed a connection: it sent no request in time',
    level: 'info',
    when: 'No first bytes or HTTP/1 headers come for 5 min, or no HTTP/2 SETTINGS for 2 min.',
    result: 'closed; HTTP 408 after partial headers',
  },
  'idle-connection': {
    line: 'closed a connection: it was idle',
    level: 'info',
    when: 'An HTTP/1 connection has had no request for 5 min.',
    result: 'closed',
  },
  'wrong-protocol': {
    line: 'closed a connection: the port does not serve its protocol',
    level: 'warn',
    when: 'TLS comes to a plain port, HTTP/2 to an HTTP/1 port, or HTTP/1 to a gRPC-only port.',
    result: 'closed',
  },
  'tls-refused': {
    line: 'rejected connection on … endpoint',
    level: 'warn',
    when: 'A TLS handshake fails or takes over 10 s, or [the certificate is refused](certificates.md).',
    result: 'closed',
  },
  'ca-removed': {
    line: 'closed connections whose CA is no longer trusted',
    level: 'warn',
    when: "The CA of the other side's certificate has left the CA file.",
    result: 'closed',
  },
  'protocol-error': {
    line: 'ended a connection or stream: the client broke the protocol',
    level: 'warn',
    when: 'An HTTP/1 request, or an HTTP/2 or WebSocket frame, is malformed or exceeds a window.',
    result: 'HTTP 400, GOAWAY, RST_STREAM or a close code',
  },
  'frame-flood': {
    line: 'closed a connection: it sends frames that carry nothing',
    level: 'warn',
    when: 'Over 100 SETTINGS plus 1 a second, 1,000 empty DATA frames plus 100 a second, or a header block of over 64 KiB or 32 CONTINUATION frames.',
    result: 'GOAWAY `ENHANCE_YOUR_CALM`',
  },
  'too-many-resets': {
    line: 'closed a connection: it resets its streams as soon as it opens them',
    level: 'warn',
    when: 'Over 20,000 streams plus 1,000 a second are malformed, or are canceled unanswered within 10 ms of their arrival. Calls that wait longer and time out do not count.',
    result: 'GOAWAY `ENHANCE_YOUR_CALM`',
  },
  'too-many-pings': {
    line: 'closed a connection: it pings too often',
    level: 'warn',
    when: 'With no response in between, a third ping comes sooner than `--grpc-keepalive-min-time`, or than 2 h on a connection without streams. As in etcd, not on a TLS port that also serves HTTP.',
    result: 'GOAWAY `too_many_pings`',
  },
  'ping-unanswered': {
    line: 'closed a connection: the client did not answer a ping',
    level: 'warn',
    when: 'An HTTP/2 client is pinged after a silence of `--grpc-keepalive-interval`, and sends nothing, not even the answer to that ping, before the end of `--grpc-keepalive-timeout`.',
    result: 'closed',
  },
  'host-vanished': {
    line: "closed a connection: the client's host does not answer",
    level: 'warn',
    when: 'TCP [keepalive](server.md#listeners-and-settings) or retransmission has given up.',
    result: 'closed',
  },
  'responses-unread': {
    line: 'closed a connection: the client does not read its responses',
    level: 'warn',
    when: 'At least 1 MiB waits on an HTTP/2 connection that takes nothing for 5 min.',
    result: 'GOAWAY `ENHANCE_YOUR_CALM`',
  },
  'late-body': {
    line: 'ended a connection or stream: the body of an answered request did not end',
    level: 'warn',
    when: 'An HTTP client has not finished its request 5 s after the response.',
    result: 'closed; RST_STREAM over HTTP/2',
  },
  draining: {
    line: 'asked a client to reconnect: the member is leaving',
    level: 'info',
    when: 'The operator [drains the member](server.md#shutdown), or an HTTP/1 request comes during the shutdown delay.',
    result: 'GOAWAY or `Connection: close`; open calls go on',
  },
  unhealthy: {
    line: 'sent a client elsewhere: the member cannot serve',
    level: 'warn',
    when: 'The member is cut off or has a hanging disk while another one serves, and [drains its clients](../guides/failures.md#draining-an-unhealthy-member).',
    result: 'GOAWAY or `Connection: close`; `Unavailable` or `REFUSED_STREAM`',
  },
  stopping: {
    line: 'ended a connection or call: the member stops',
    level: 'info',
    when: 'The member [shuts down](server.md#shutdown). Streams end at once, and other calls after a grace period.',
    result: 'GOAWAY, `server stopped`',
  },
} as const satisfies Record<string, EndingRow>;

const calls = {
  'too-many-streams': {
    line: 'refused a stream: its connection has too many',
    level: 'warn',
    when: 'A connection has `--max-concurrent-streams`, or 65,536. Canceled calls count until their work has ended.',
    result: '`REFUSED_STREAM`',
  },
  'too-much-open': {
    line: 'refused a stream, watch or lease: the client has more than fit into memory',
    level: 'warn',
    when: 'Under a memory limit, the client is among [those that hold the most](server.md#fair-queuing).',
    result: '`REFUSED_STREAM` or `too many requests`',
  },
  'too-many-requests': {
    line: 'refused a call: too many requests are waiting',
    level: 'warn',
    when: '[A queue](server.md#fair-queuing) is full, 20,000 writes (or 128 MiB) or 100,000 reads wait for the log, 5,000 committed entries are not applied yet, 1,000 long reads are open, or writes outrun the check of a nearly full volume.',
    result: '`too many requests`',
  },
  'request-too-large': {
    line: 'refused a call: its request is too large',
    level: 'warn',
    when: 'A write exceeds `--max-request-bytes`, any message that plus 512 KiB (its JSON twice the sum), or the headers 64 KiB (HTTP/1: 1 MiB).',
    result: '`request is too large`, `ResourceExhausted`, HTTP 431 or close code 1009',
  },
  'request-memory': {
    line: 'ended a call: there is no memory for its unfinished request',
    level: 'warn',
    when: "Partly received requests take 64 MiB on one connection, or exceed the client's share of scarce memory.",
    result: '`ResourceExhausted`, `too many requests` or close code 1013',
  },
  'response-too-large': {
    line: 'ended a call: its response does not fit into memory',
    level: 'warn',
    when: "A response, or one revision's events, would exceed [the memory limit](../guides/memory.md) or 2 GiB.",
    result: '`ResourceExhausted`',
  },
  'response-dropped': {
    line: 'dropped a response: the client has not read the earlier ones',
    level: 'warn',
    when: 'Memory is exhausted, and the connection has left 4 MiB of responses to writes unread. The write took effect.',
    result: '`ResourceExhausted`',
  },
  'response-stalled': {
    line: 'ended a response: it is not read, and other work waits for its memory',
    level: 'warn',
    when: "A response beyond the client's share has not moved for 10 s.",
    result: 'RST_STREAM; closed if the whole connection stalls',
  },
  'request-timeout': {
    line: 'ended a call: the cluster did not answer in time',
    level: 'warn',
    when: 'A call has waited for [the request timeout](timeouts.md#what-follows-from-them), or its leader was replaced. A write may still take effect.',
    result: '`request timed out`',
  },
  'no-leader': {
    line: 'ended a call: it requires a leader, and the member has none',
    level: 'warn',
    when: 'A call that requires a leader begins without one, or such a stream has had none for three election timeouts.',
    result: '`no leader`',
  },
  'loading-snapshot': {
    line: "ended a call: the member is loading the leader's snapshot",
    level: 'warn',
    when: 'A call needs the keys, and [the load](server.md#a-member-that-is-far-behind) outlasts the request timeout.',
    result: '`Unavailable`',
  },
  'auth-enabled': {
    line: 'ended a watch stream: it was opened before authentication was enabled',
    level: 'info',
    when: 'An open or a new watch would be refused on a gRPC stream that is [older than authentication](../guides/users.md#enabling-and-disabling-authentication).',
    result: '`UNAVAILABLE`, so that the client logs in and resumes',
  },
  'user-deleted': {
    line: 'ended a stream or watch: its user was deleted',
    level: 'warn',
    when: 'The user that opened the stream [was deleted](../guides/users.md#watches), or its certificate was revoked.',
    result: '`permission denied`; behind grpc-proxy, a compaction',
  },
  'password-changed': {
    line: "ended a stream or watch: its user's password has changed",
    level: 'warn',
    when: 'The stream was opened with a token, and its user has [a new password](../guides/users.md#watches).',
    result:
      '`UNAVAILABLE`, so that the client logs in and resumes; behind grpc-proxy, a compaction',
  },
  'watch-denied': {
    line: 'canceled a watch: its user may not read its keys any more',
    level: 'warn',
    when: "The user has [lacked the permission](../guides/users.md#watches) for the watch's keys for three seconds.",
    result: 'a compaction, with the reason `permission denied`',
  },
  'watch-compacted': {
    line: 'canceled a watch: its next revision was compacted',
    level: 'info',
    when: 'A watch starts before the compacted revision, or [stays behind a compaction](server.md#fair-queuing).',
    result: '`required revision has been compacted`',
  },
  'watch-replies-unread': {
    line: 'ended a watch stream: the client does not read the replies to its requests',
    level: 'warn',
    when: 'A full stream gets over 16,384 further replies about created or canceled watches.',
    result: '`too many requests`',
  },
} as const satisfies Record<string, EndingRow>;

const peers = {
  'peer-read-timeout': {
    line: 'closed a stream from a peer: nothing arrived on it',
    level: 'warn',
    when: 'No byte has come for `--raft-read-timeout`. A running member sends one every 1.7 s.',
    result: 'closed, and dialed again',
  },
  'peer-write-timeout': {
    line: 'closed a stream to a peer: it took no bytes',
    level: 'warn',
    when: 'A backlog has [not moved](timeouts.md#slow-links) for `--raft-write-timeout`, or for 33 s more while the peer is heard on another connection.',
    result: 'closed; it dials again',
  },
  'peer-no-answer': {
    line: 'ended a request to a peer: no answer came',
    level: 'warn',
    when: 'A peer does not answer a new stream or a POST within the sum of `--raft-read-timeout`, the election timeout and 1 s. For a POST, that time restarts after each MiB, and grows by 8 s for each MB sent, up to 34 s.',
    result: 'closed',
  },
  'peer-snapshot-stalled': {
    line: 'ended a snapshot for a peer: it made no progress',
    level: 'warn',
    when: 'The receiver does not start to read within the time of `peer-no-answer`, stops reading for 30 s, or does not confirm the whole snapshot within 5 min. The last two get up to 34 s more, for bytes that wait in socket buffers.',
    result: 'closed; the leader tries again',
  },
  'peer-malformed': {
    line: 'closed a connection with a peer: its bytes are malformed',
    level: 'warn',
    when: "A stream's frame or a request is malformed, or a message exceeds 512 MiB.",
    result: 'closed, or HTTP 400',
  },
  'peer-replaced': {
    line: 'closed a stream to a peer: it has opened a new one',
    level: 'info',
    when: 'The peer opens a stream while its earlier one still seems open.',
    result: 'the earlier one is closed',
  },
  'peer-idle': {
    line: 'closed a connection on the peer port: it was idle',
    level: 'info',
    when: 'No further request has come for 5 s, or the headers of one take longer.',
    result: 'closed',
  },
  'peer-removed': {
    line: 'removed remote peer',
    level: 'info',
    when: 'The peer was removed from the cluster.',
    result: 'its streams end; HTTP 410',
  },
} as const satisfies Record<string, EndingRow>;

/**
 * Every reason for which a member ends a connection, stream or call by its own choice. The key is
 * the label of the metric and a field of the log line. `npm run gen` writes each section into
 * docs/reference/endings.md, and tools/gen-endings.test.ts names a test for each reason.
 */
export const endingSections = {
  Connections: connections,
  'Calls, streams and watches': calls,
  'Between members': peers,
} as const;

type KeysOf<Section> = Section extends unknown ? keyof Section : never;

export type EndingReason = KeysOf<(typeof endingSections)[keyof typeof endingSections]>;

export const endingRows = Object.fromEntries(
  Object.values(endingSections).flatMap((section) => Object.entries<EndingRow>(section)),
) as Readonly<Record<EndingReason, EndingRow>>;
