/** Parses text that anyone may have written. Undefined if it is missing or is not JSON. */
export function maybeJson(text: string | undefined): unknown {
  try {
    return JSON.parse(text ?? '');
  } catch {
    return undefined;
  }
}
