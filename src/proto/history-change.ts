/** A change as a watch reports it. A deletion uses only the first three fields. */
export type HistoryChange = {
  readonly key: Uint8Array;
  readonly modRevision: number;
  readonly isDeleted: boolean;
  readonly value: Uint8Array;
  readonly createRevision: number;
  readonly version: number;
  readonly lease: bigint;
};
