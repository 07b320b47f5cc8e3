import { type HistorySummary, readHistories } from './history-summary.ts';

/**
 * One of the choices that a refused restore offers, if the request fits several histories or
 * revisions. A history is one unbroken sequence of a cluster's revisions; a restore begins a new
 * one.
 */
export type RestoreChoice = { readonly history: HistorySummary; readonly toRevision?: number };

const codes = ['fork', 'all-given-up', 'empty', 'no-space'] as const;

/** What `etcd-ts backup restore --result-file` writes instead of a result, if a person must act. */
export type RestoreRefusal = {
  readonly refusal: string;
  /**
   * The kind of refusal. It is absent if only a narrower request helps. `fork` means that several
   * histories could hold the latest data; `backup give-up` for the unwanted ones then helps too.
   */
  readonly code?: (typeof codes)[number] | undefined;
  /** The history that was written to last comes first. */
  readonly choices: readonly RestoreChoice[];
  /** For `no-space`: about how large the restored store is. */
  readonly storeBytes?: number | undefined;
};

/** Returns undefined if the text is not a refusal. */
export function maybeParseRefusal(text: string | undefined): RestoreRefusal | undefined {
  try {
    const { refusal, code, choices, storeBytes } = JSON.parse(text ?? '') as RestoreRefusal;
    if (typeof refusal !== 'string') return undefined;
    const known = choices.flatMap(({ history, toRevision }) => {
      const point = toRevision !== undefined && Number.isSafeInteger(toRevision) && { toRevision };
      return (readHistories([history]) ?? []).map((one) => ({ history: one, ...point }));
    });
    return {
      refusal,
      choices: known,
      ...(code !== undefined && codes.includes(code) && { code }),
      ...(Number.isSafeInteger(storeBytes) && { storeBytes }),
    };
  } catch {
    return undefined;
  }
}
