import type { Severity } from '../../storage/backend/lmdb/page-uses.ts';

/** The location of a problem, as far as it is known. */
export type FindingLocation = {
  readonly file?: string;
  readonly page?: number;
  readonly table?: string;
  /** A table key or client key, in printable form. */
  readonly key?: string;
};

export type Finding = {
  readonly severity: Severity;
  /** The category by which findings are counted. */
  readonly kind: string;
  readonly place: FindingLocation;
  readonly message: string;
};

/** Further findings of the same kind are only counted. */
const describedPerKindMax = 20;

/** Collects the findings of a check in order, in bounded memory. */
export class Findings {
  readonly described: Finding[] = [];
  readonly counts = new Map<string, number>();
  #damages = 0;

  get isDamaged(): boolean {
    return this.#damages > 0;
  }

  get first(): Finding | undefined {
    return this.described.find(({ severity }) => severity === 'damage') ?? this.described[0];
  }

  damage(kind: string, place: FindingLocation, message: string): void {
    this.#damages += 1;
    this.#add({ severity: 'damage', kind, place, message });
  }

  waste(kind: string, place: FindingLocation, message: string): void {
    this.#add({ severity: 'waste', kind, place, message });
  }

  #add(finding: Finding): void {
    const count = (this.counts.get(finding.kind) ?? 0) + 1;
    this.counts.set(finding.kind, count);
    if (count <= describedPerKindMax) this.described.push(finding);
  }
}

export function locationText({ file, page, table, key }: FindingLocation): string {
  const parts = [
    file,
    page === undefined ? undefined : `page ${page}`,
    table === undefined ? undefined : `table ${table}`,
    key === undefined ? undefined : `key ${key}`,
  ];
  return parts.filter((part) => part !== undefined).join(', ');
}

/** Formats bytes as text if printable, otherwise as hex. Long values are truncated. */
export function printable(bytes: Uint8Array): string {
  const shown = bytes.subarray(0, 80);
  const rest = bytes.length > shown.length ? `… (${bytes.length} bytes)` : '';
  const isText = shown.every((byte) => byte >= 0x20 && byte < 0x7f);
  const text = Buffer.from(shown).toString(isText ? 'latin1' : 'hex');
  return isText ? `"${text}"${rest}` : `0x${text}${rest}`;
}
