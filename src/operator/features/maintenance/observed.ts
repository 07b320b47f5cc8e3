/** Background defragmentations and compactions. A restarted operator does not know of them. */
export type ObservedStoreWork = {
  /** The member that is being defragmented. */
  readonly defragmenting: string | undefined;
  readonly isCompacting: boolean;
  /** Whether other clusters have taken all places for that kind of work. */
  readonly isHeldBack: Readonly<Record<'defragment' | 'compact', boolean>>;
};
