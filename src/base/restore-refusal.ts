import { type HistorySummary, readHistories } from './history-summary.ts';

/** A way to narrow a request for a restore that fits several histories or revisions. */
export type RestoreChoice = { readonly history: HistorySummary; readonly toRevision?: number };

/** What `etcd-ts backup restore --result-file` writes instead of a result, for such a request. */
export type RestoreRefusal = {
  readonly refusal: string;
  /** The newest first. */
  readonly choices: readonly RestoreChoice[];
};

/** Undefined for any other text. */
export function maybeParseRefusal(text: string | undefined): RestoreRefusal | undefined {
  try {
    const { refusal, choices } = JSON.parse(text ?? '') as RestoreRefusal;
    if (typeof refusal !== 'string') return undefined;
    const known = choices.flatMap(({ history, toRevision }) => {
      const point = toRevision !== undefined && Number.isSafeInteger(toRevision) && { toRevision };
      return (readHistories([history]) ?? []).map((one) => ({ history: one, ...point }));
    });
    return { refusal, choices: known };
  } catch {
    return undefined;
  }
}
