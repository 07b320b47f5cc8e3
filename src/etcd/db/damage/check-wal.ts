import { decodeMetadata } from '../../../proto/generated/etcdserverpb.ts';
import { decodeSnapshot } from '../../../proto/generated/walpb.ts';
import { formatId } from '../../../proto/ids.ts';
import type { Disk } from '../../storage/file-system/disk.ts';
import { inspectTail } from '../../storage/wal/lost-records.ts';
import { entryOfRecord, RecordType, stateOfRecord } from '../../storage/wal/record.ts';
import { type Segment, segmentsAmong } from '../../storage/wal/segment.ts';
import { SegmentReader } from '../../storage/wal/segment-reader.ts';
import type { FindingLocation, Findings } from './findings.ts';

export type WalStats = {
  readonly segments: number;
  readonly records: number;
  /** The log is complete from this index on; 0 if it is empty. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly commit: number;
  /** The index of the newest valid snapshot marker (a snapshot record in the WAL). */
  readonly markerIndex: number;
  readonly memberId: string;
};

/** Reads every segment in order and verifies the checksum chain. */
export async function checkWal(dir: string, disk: Disk, findings: Findings): Promise<WalStats> {
  const segments = segmentsAmong(await disk.list(dir));
  const log = new WalCheck(findings);
  if (segments.length === 0) findings.damage('wal', { file: dir }, 'there is no segment');
  let crc = 0;
  for (const [i, segment] of segments.entries()) {
    const before = segments[i - 1];
    const file = `${dir}/${segment.name}`;
    if (before !== undefined && before.seq + 1 !== segment.seq) {
      findings.damage('wal', { file }, `the segment after ${before.name} is missing`);
      log.interrupted();
      crc = 0;
    }
    crc = await readSegment(file, disk, segment === segments.at(-1), crc, log, findings);
  }
  const figures = log.figures(segments);
  if (figures.memberId === '' && !findings.isDamaged) {
    findings.damage('wal', { file: dir }, 'no metadata record: the log has lost its header');
  }
  return figures;
}

/** Returns the checksum that the next segment must continue, or 0 if any is acceptable. */
async function readSegment(
  path: string,
  disk: Disk,
  isLast: boolean,
  crc: number,
  log: WalCheck,
  findings: Findings,
): Promise<number> {
  const file = await disk.open(path, 'read');
  let reader: SegmentReader | undefined;
  try {
    const fileBytes = await file.size();
    reader = new SegmentReader(file, fileBytes, isLast, crc);
    for (;;) {
      const { offset } = reader;
      const step = reader.next();
      if (step.kind === 'more') await reader.fill(step.bytes);
      else if (step.kind === 'record') log.record(step.type, step.data, path, offset);
      else if (step.kind !== 'corrupt' && isLast) {
        const torn = step.kind === 'torn' ? step.reason : undefined;
        const { loss } = await inspectTail(file, reader, fileBytes);
        describeEnd(`at offset ${offset}: `, { file: path }, torn, loss, findings);
        return reader.crc;
      } else if (step.kind === 'end') return reader.crc;
      else {
        findings.damage('wal', { file: path }, `at offset ${offset}: ${step.reason}`);
        log.interrupted();
        return 0;
      }
    }
  } finally {
    await reader?.finish();
    await file.close();
  }
}

function describeEnd(
  at: string,
  place: FindingLocation,
  torn: string | undefined,
  loss: string | undefined,
  findings: Findings,
): void {
  if (loss !== undefined) {
    findings.damage('wal-hole', place, `${at}the disk lost records that it had confirmed: ${loss}`);
  } else if (torn !== undefined) {
    findings.waste('wal-torn', place, `${at}${torn}; the next start truncates it`);
  }
}

class WalCheck {
  readonly #findings: Findings;
  #records = 0;
  #firstIndex = 0;
  #lastIndex = 0;
  #commit = 0;
  #memberId = '';
  readonly #markers: number[] = [];
  /** True after a gap, when the next entry may have any index. */
  #isInterrupted = true;
  /**
   * The log's range before a leader's snapshot, kept until a commit index or an entry confirms the
   * snapshot. Go etcd writes the snapshot's marker first. If it crashes before the confirmation, it
   * goes on without the snapshot.
   */
  #beforeSnapshot: { readonly firstIndex: number; readonly lastIndex: number } | undefined;

  constructor(findings: Findings) {
    this.#findings = findings;
  }

  interrupted(): void {
    this.#isInterrupted = true;
  }

  record(type: number, data: Uint8Array, path: string, offset: number): void {
    this.#records += 1;
    try {
      const problem = this.#read(type, data);
      if (problem === undefined) return;
      this.#findings.damage('wal', { file: path }, `at offset ${offset}: ${problem}`);
    } catch (error) {
      const message = `at offset ${offset}: unreadable record: ${String(error)}`;
      this.#findings.damage('wal', { file: path }, message);
    }
  }

  figures(segments: readonly Segment[]): WalStats {
    this.#dropUnconfirmedSnapshot();
    const markers = this.#markers.filter((index) => index <= this.#commit);
    return {
      segments: segments.length,
      records: this.#records,
      firstIndex: this.#firstIndex,
      lastIndex: this.#lastIndex,
      commit: this.#commit,
      markerIndex: markers.at(-1) ?? 0,
      memberId: this.#memberId,
    };
  }

  #read(type: number, data: Uint8Array): string | undefined {
    switch (type) {
      case RecordType.entry:
        return this.#entry(entryOfRecord(data).index);
      case RecordType.state:
        this.#commit = stateOfRecord(data).commit;
        if (this.#commit >= this.#lastIndex) this.#beforeSnapshot = undefined;
        return undefined;
      case RecordType.metadata:
        return this.#metadata(formatId(decodeMetadata(data).NodeID));
      case RecordType.snapshot:
        this.#snapshot(decodeSnapshot(data).index);
        return undefined;
      case RecordType.crc:
        return undefined;
      default:
        return `unknown record type ${type}`;
    }
  }

  #entry(index: number): string | undefined {
    if (index > this.#lastIndex) this.#beforeSnapshot = undefined;
    this.#dropUnconfirmedSnapshot();
    const isGap = !this.#isInterrupted && index > this.#lastIndex + 1;
    const expected = this.#lastIndex + 1;
    if (this.#isInterrupted || isGap) this.#firstIndex = index;
    this.#isInterrupted = false;
    this.#lastIndex = index;
    return isGap ? `entry ${index} follows a gap: ${expected} was expected` : undefined;
  }

  #snapshot(index: number): void {
    this.#markers.push(index);
    this.#dropUnconfirmedSnapshot();
    if (index <= this.#lastIndex) return;
    if (index > this.#commit) {
      this.#beforeSnapshot = { firstIndex: this.#firstIndex, lastIndex: this.#lastIndex };
    }
    // A snapshot from the leader replaces all earlier entries.
    this.#lastIndex = index;
    this.#firstIndex = index + 1;
  }

  #dropUnconfirmedSnapshot(): void {
    if (this.#beforeSnapshot === undefined) return;
    ({ firstIndex: this.#firstIndex, lastIndex: this.#lastIndex } = this.#beforeSnapshot);
    this.#beforeSnapshot = undefined;
  }

  #metadata(memberId: string): string | undefined {
    if (this.#memberId !== '' && this.#memberId !== memberId) {
      return `it is the log of ${memberId}, earlier segments belong to ${this.#memberId}`;
    }
    this.#memberId = memberId;
    return undefined;
  }
}

/** Checks that the store and the log together cover every entry, without a gap. */
export function checkAppliedAgainstWal(
  state: { readonly appliedIndex: number; readonly members: readonly string[] },
  wal: WalStats,
  findings: Findings,
): void {
  const { appliedIndex, members } = state;
  const place = { table: 'meta', key: '"consistent_index"' };
  const reachesBack = wal.firstIndex <= appliedIndex + 1;
  if (!reachesBack || wal.markerIndex > Math.max(appliedIndex, wal.lastIndex)) {
    const log = `the log has entries ${wal.firstIndex} to ${wal.lastIndex}`;
    const message = `the state ends at index ${appliedIndex}, ${log}, and a snapshot at ${wal.markerIndex}`;
    findings.damage('state-log', place, `${message}: this member has lost the entries in between`);
  } else if (wal.lastIndex < appliedIndex) {
    const message = `the state is at index ${appliedIndex}, the log ends at ${wal.lastIndex}`;
    findings.waste('log-behind', place, `${message}; the next start continues from the state`);
  }
  if (members.length > 0 && wal.memberId !== '' && !members.includes(wal.memberId)) {
    const message = `the log belongs to member ${wal.memberId}, which the state does not have`;
    findings.waste('member', { table: 'members' }, message);
  }
}
