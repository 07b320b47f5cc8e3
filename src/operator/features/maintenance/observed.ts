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
  }
}

/** Background defragmentations and compactions. A restarted operator does not know of them. */
export type ObservedStoreWork = {
  /** The member that is being defragmented. */
  readonly defragmenting: string | undefined;
  readonly isCompacting: boolean;
  /** Whether other clusters have taken all places for that kind of work. */
  readonly isHeldBack: Readonly<Record<'defragment' | 'compact', boolean>>;
};
