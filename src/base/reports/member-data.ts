/** What `etcd-ts db identify` reports of a stopped member's data. Fields are only ever added. */
export type MemberData = {
  /** All IDs are hexadecimal. */
  readonly clusterID: string;
  readonly memberID: string;
  /** The membership that this member knew last. */
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  /** The term and index of the last applied entry. */
  readonly term: number;
  readonly index: number;
  readonly revision: number;
  /** When its log was last written, by its node's clock. */
  readonly writtenAt: string;
};
