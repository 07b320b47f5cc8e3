export type Polled<T> =
  | { readonly kind: 'answer'; readonly value: T }
  /** The server has not responded since `sinceMs`. */
  | { readonly kind: 'silence'; readonly sinceMs: number };

const everyMs = 2_000;
const patienceMs = 5_000;

/** Polls for data while the page is visible. Returns a function that polls immediately. */
export function poll<T>(
  path: string,
  show: (polled: Polled<T>) => void,
  headers: () => Readonly<Record<string, string>> = () => ({}),
  isWanted: () => boolean = () => true,
): () => void {
  let answeredMs = Date.now();
  let isAsking = false;
  let hasAsked = false;
  const ask = async (): Promise<Polled<T>> => {
    try {
      const signal = AbortSignal.timeout(patienceMs);
      const answer = await fetch(path, { signal, headers: headers() });
      if (!answer.ok) throw new Error(`status ${answer.status}`);
      const value = (await answer.json()) as T;
      answeredMs = Date.now();
      return { kind: 'answer', value };
    } catch {
      return { kind: 'silence', sinceMs: answeredMs };
    }
  };
  const askNow = (): void => {
    if (isAsking || !isWanted() || (document.hidden && hasAsked)) return;
    isAsking = true;
    hasAsked = true;
    void ask()
      .finally(() => {
        isAsking = false;
      })
      .then(show);
  };
  window.setInterval(askNow, everyMs);
  document.addEventListener('visibilitychange', askNow);
  askNow();
  return askNow;
}
