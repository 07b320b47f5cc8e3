import { type HistorySummary, readHistories } from './history-summary.ts';

/** A way to narrow a request for a restore that fits several histories or revisions. */
export type RestoreChoice = { readonly history: HistorySummary; readonly toRevision?: number };

const codes = ['fork', 'all-given-up', 'empty', 'no-space'] as const;

/** What `etcd-ts backup restore --result-file` writes instead of a result, if a person must act. */
export type RestoreRefusal = {
  readonly refusal: string;
  /**
   * Absent if only a narrower request helps. With `fork`, giving up the other histories helps too.
   */
  readonly code?: (typeof codes)[number] | undefined;
  /** The history that was continued last comes first. */
  readonly choices: readonly RestoreChoice[];
  /** For `no-space`: about how large the restored store is. */
  readonly storeBytes?: number | undefined;
};

/** Undefined for any other text. */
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
