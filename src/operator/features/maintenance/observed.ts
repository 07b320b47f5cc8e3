declare module '../../core/action.ts' {
  interface FeatureActions {
    /** Removes the versions of keys before this revision. */
    compact: Call & { readonly revision: number };
    defragment: Call & { readonly memberName: string };
    'disarm-alarm': Call & MemberNamed;
  }
}

declare module '../../core/observed.ts' {
  interface Observed {
    readonly storeWork?: ObservedStoreWork | undefined;
    /** Read only during the alarm NOSPACE; absent if no member can tell. */
    readonly storeContents?: StoreContents | undefined;
  }
}

/** Background defragmentations and compactions. A restarted operator does not know of them. */
export type ObservedStoreWork = {
  /** The member that is being defragmented. */
  readonly defragmenting: string | undefined;
  readonly isCompacting: boolean;
  /**
   * Whether other clusters already run as many defragmentations, or compactions, as the operator
   * allows at once.
   */
  readonly isHeldBack: Readonly<Record<'defragment' | 'compact', boolean>>;
};

export type StoreContents =
  | { readonly kind: 'scanning' }
  /** `liveShare` is the share of the stored bytes that would remain after a compaction. */
  | { readonly kind: 'scanned'; readonly liveShare: number };
