/** How keys and their values are printed. */

import { quoted } from '../../base/text/go-text.ts';
import { type Line, leaseText } from '../../command-support/terminal/answer.ts';
import type { KeyValue } from '../../proto/generated/mvccpb.ts';

/** The key on one line and the value on the next. */
export function* simpleLines(
  kvs: readonly KeyValue[],
  isHex: boolean,
  isValueOnly = false,
): Iterable<Line> {
  for (const { key, value } of kvs) {
    if (!isValueOnly) yield isHex ? hexBytes(key) : key;
    yield isHex ? hexBytes(value) : value;
  }
}

export function fieldLines(kv: KeyValue, isHex: boolean, prefix = ''): string[] {
  return [
    `"${prefix}Key" : ${quoted(kv.key)}`,
    `"${prefix}CreateRevision" : ${kv.createRevision}`,
    `"${prefix}ModRevision" : ${kv.modRevision}`,
    `"${prefix}Version" : ${kv.version}`,
    `"${prefix}Value" : ${quoted(kv.value)}`,
    `"${prefix}Lease" : ${leaseText(kv.lease, isHex)}`,
  ];
}

function hexBytes(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex').replace(/../g, '\\x$&');
}
