import { emptyBytes, utf8Text } from '../../../base/bytes.ts';
import { messageOf } from '../../../base/text/error-text.ts';
import {
  decodeInternalRaftRequest,
  decodeV2Request,
  type InternalRaftRequest,
  type V2Request,
} from '../../../proto/generated/etcdserverpb.ts';
import {
  type ConfChange,
  ConfChangeType,
  decodeConfChange,
  type Entry,
  EntryType,
} from '../../../proto/generated/raftpb.ts';
import { Reader } from '../../../proto/wire.ts';
import { parseAttributesJson, parseMemberJson } from '../membership/member-json.ts';

/** A request of etcd's v2 API that leaves the v3 state as it is. */
export type IgnoredV2Request = 'v2-read' | 'v2-write';

/** A committed entry that this version cannot apply. Skipping it could make members differ. */
export class UnreadableEntryError extends Error {
  override readonly name = 'UnreadableEntryError';

  constructor({ index, term }: Pick<Entry, 'index' | 'term'>, reason: string) {
    super(
      `this version of etcd-ts cannot read log entry ${index} of term ${term} (${reason}), and ` +
        'applies nothing from there on. If other members have applied it, a newer server wrote ' +
        'it: upgrade etcd-ts, or remove this member and add one that runs their server. If none ' +
        'has, restore the cluster from a backup',
    );
  }
}

/** The tags of fields 1 (a varint) and 2 (bytes), which both kinds of request write first. */
const idTag = 0x08;
const secondTag = 0x12;

/**
 * The request in a normal entry that is not empty. etcd 3.5 publishes its members' attributes and
 * the cluster version as v2 requests; they are translated, as etcd 3.6 does.
 */
export function decodeRequest(entry: Entry): InternalRaftRequest | IgnoredV2Request {
  try {
    const v2 = maybeV2Request(entry.data);
    return v2 === undefined ? decodeInternalRaftRequest(entry.data) : translated(v2);
  } catch (error) {
    throw new UnreadableEntryError(entry, messageOf(error));
  }
}

export function confChangeIn(entry: Entry): ConfChange {
  try {
    const change = decodeConfChange(entry.data);
    const { type, context } = change;
    if (!Object.values<number>(ConfChangeType).includes(type)) {
      throw new Error(`a change of members of type ${type}`);
    }
    if (type !== ConfChangeType.ConfChangeRemoveNode) parseMemberJson(utf8Text(context));
    return change;
  } catch (error) {
    throw new UnreadableEntryError(entry, messageOf(error));
  }
}

/**
 * Decodes an entry for code that only inspects the log and does not apply it. Returns undefined for
 * anything but a readable request.
 */
export function maybeDecodeRequest(entry: Entry): InternalRaftRequest | undefined {
  if (entry.type !== EntryType.EntryNormal || entry.data.length === 0) return undefined;
  try {
    const request = decodeRequest(entry);
    return typeof request === 'string' ? undefined : request;
  } catch {
    return undefined;
  }
}

/**
 * Only v2 requests have field 2. It holds their method, or the whole v2 request if an
 * InternalRaftRequest wraps it. Trying to decode the entry would not tell the two kinds apart,
 * because a QGET also decodes as a put of an empty key.
 */
function maybeV2Request(data: Uint8Array): V2Request | undefined {
  if (data[0] !== idTag && data[0] !== secondTag) return undefined;
  const reader = new Reader(data);
  if (data[0] === idTag) {
    reader.tag();
    reader.uint64Big();
  }
  if (data[reader.pos] !== secondTag) return undefined;
  reader.tag();
  const second = reader.bytes();
  return decodeV2Request(second[0] === idTag ? second : data);
}

const attributesPath = /^\/0\/members\/([0-9a-f]{1,16})\/attributes$/;

function translated({ ID, method, path, val }: V2Request): InternalRaftRequest | IgnoredV2Request {
  // A health check of `--enable-v2` is a QGET; SYNC expires v2 keys.
  if (method === 'QGET' || method === 'SYNC') return 'v2-read';
  if (!['PUT', 'POST', 'DELETE'].includes(method)) {
    throw new Error(`a v2 request with the method ${JSON.stringify(method.slice(0, 20))}`);
  }
  const key = Buffer.from(path).toString('latin1');
  if (!key.startsWith('/0/')) return 'v2-write';
  const request = { ...decodeInternalRaftRequest(emptyBytes), ID };
  if (method === 'PUT' && key === '/0/version') {
    return { ...request, clusterVersionSet: { ver: utf8Text(val) } };
  }
  const id = attributesPath.exec(key)?.[1];
  if (method !== 'PUT' || id === undefined) throw new Error(`a v2 ${method} of ${key}`);
  const memberAttributes = parseAttributesJson(utf8Text(val));
  return { ...request, clusterMemberAttrSet: { memberID: BigInt(`0x${id}`), memberAttributes } };
}
