/** Finds the records in a member's log, for tests that damage them. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { MemberProcess } from '../processes/member-process.ts';

type Frame = { readonly offset: number; readonly length: number; readonly padding: number };

export function newestSegment(member: MemberProcess): string {
  const folder = join(member.config.dataDir, 'member/wal');
  const name = readdirSync(folder)
    .filter((entry) => entry.endsWith('.wal'))
    .sort()
    .at(-1);
  assert.ok(name !== undefined, `no segment in ${folder}`);
  return join(folder, name);
}

/** The records of a segment: an eight-byte length (top byte: padding), then record and padding. */
export function readFrames(segment: Buffer): Frame[] {
  const frames: Frame[] = [];
  let offset = 0;
  while (offset + 8 <= segment.length) {
    const field = segment.readBigUInt64LE(offset);
    if (field === 0n) break;
    const padding = Number((field >> 56n) & 0x7fn);
    const length = 8 + Number(field & 0x00ff_ffff_ffff_ffffn) + padding;
    frames.push({ offset, length, padding });
    offset += length;
  }
  return frames;
}
