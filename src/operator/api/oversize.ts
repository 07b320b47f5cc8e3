import type { KubernetesObject } from '@kubernetes/client-node';

/**
 * Bounds on the size of a spec. The API server stores objects with half a million values, nested
 * thousands of levels deep. Such an object would stall other namespaces, because every reconcile
 * pass parses, renders and hashes its objects on one shared event loop.
 */
const bounds = { values: 10_000, depth: 64 };

/**
 * The key under which an object records why its spec was dropped. It is a symbol, because no JSON
 * can have that key, and a shallow copy keeps it.
 */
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
 * Drops a spec that exceeds twice the bounds, and marks the object, in place. This saves memory:
 * 1.5 MB of `{}` take 30 MB once parsed. The factor of two ensures that an object that was rendered
 * from an accepted spec is never trimmed.
 */
export function trimOversize<T extends KubernetesObject>(object: T): T {
  const why = excess((object as Marked).spec, 2);
  if (why === undefined) return object;
  const mark = { [trimmed]: why };
  // In our own resources, a missing spec would mean the defaults. So they get a marked spec
  // instead, which validation refuses.
  const spec = object.apiVersion?.startsWith('etcd-ts.dev/') ? mark : undefined;
  return Object.assign(object, mark, { spec });
}

/** Returns a sentence on why the object's spec was dropped, or undefined if it was not. */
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
