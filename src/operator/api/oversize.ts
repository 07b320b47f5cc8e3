import type { KubernetesObject } from '@kubernetes/client-node';

/**
 * The API server stores objects with half a million values, nested thousands deep. Every pass
 * parses, renders and hashes its objects on the event loop that all namespaces share.
 */
const bounds = { values: 10_000, depth: 64 };

/** Says why the spec was dropped. No JSON can have this key, and a shallow copy keeps it. */
const trimmed = Symbol('trimmed');
type Marked = { [trimmed]?: string; spec?: unknown };

/** Why a JSON value is too large, as a clause to follow its name; undefined if it is not. */
export function oversizeReason(value: unknown): string | undefined {
  return (value as Marked | undefined)?.[trimmed] ?? excess(value, 1);
}

function excess(value: unknown, factor: number): string | undefined {
  let count = 0;
  const visit = (one: unknown, depth: number): string | undefined => {
    count += 1;
    if (count > factor * bounds.values) return `has more than ${bounds.values} values`;
    if (depth > factor * bounds.depth) return `is nested more than ${bounds.depth} levels deep`;
    if (typeof one !== 'object' || one === null) return undefined;
    for (const inner of Array.isArray(one) ? one : Object.values(one)) {
      const why = visit(inner, depth + 1);
      if (why !== undefined) return why;
    }
    return undefined;
  };
  return visit(value, 0);
}

/**
 * Drops, in place, a spec of more than twice the bounds, and marks the object. Parsed, 1.5 MB of
 * `{}` take 30 MB. An object that was rendered from an accepted spec stays whole.
 */
export function trimOversize<T extends KubernetesObject>(object: T): T {
  const why = excess((object as Marked).spec, 2);
  if (why === undefined) return object;
  const mark = { [trimmed]: why };
  // A missing spec of ours would stand for the defaults, so it gets one that validation refuses.
  const spec = object.apiVersion?.startsWith('etcd-ts.dev/') ? mark : undefined;
  return Object.assign(object, mark, { spec });
}

/** A sentence about an object that has lost its spec; undefined for any other. */
export function whyTrimmed(object: KubernetesObject | undefined): string | undefined {
  const why = (object as Marked | undefined)?.[trimmed];
  return why && `the spec of ${object?.kind} ${object?.metadata?.name} ${why}`;
}

/** Throws for a trimmed object, so that nothing is decided from it and it is not written back. */
export function requireUntrimmed<T extends KubernetesObject | undefined>(object: T): T {
  const why = whyTrimmed(object);
  if (why !== undefined) throw new Error(why);
  return object;
}
