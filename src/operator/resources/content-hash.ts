/**
 * A hash that shows whether two renderings differ, and is the same on every run and machine. It is
 * FNV-1a over the canonical text, in two lanes. It guards against accidents, not against an
 * adversary.
 */
export function contentHash(value: unknown): string {
  const text = canonicalText(value);
  let low = 0x811c9dc5 | 0;
  let high = 0xc9dc5118 | 0;
  for (let at = 0; at < text.length; at += 1) {
    const unit = text.charCodeAt(at);
    low = Math.imul(low ^ unit, 0x01000193);
    high = Math.imul(high ^ unit ^ (low >>> 15), 0x01000193);
  }
  return hexOf(low >>> 16) + hexOf(low) + hexOf(high >>> 16) + hexOf(high);
}

/** Sixteen bits at a time, because V8 prints a number above 2^31 by way of slow floating point. */
function hexOf(bits: number): string {
  return (bits & 0xffff).toString(16).padStart(4, '0');
}

/** JSON with sorted keys: the order in which a manifest was written must not restart a member. */
function canonicalText(value: unknown): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value) ?? 'null';
  if (Array.isArray(value)) return `[${value.map(canonicalText).join(',')}]`;
  let fields = '';
  for (const key of Object.keys(value).sort()) {
    const field = (value as Readonly<Record<string, unknown>>)[key];
    if (field !== undefined)
      fields += `${fields && ','}${JSON.stringify(key)}:${canonicalText(field)}`;
  }
  return `{${fields}}`;
}
