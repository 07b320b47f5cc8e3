/** Removes fields from the manifest, as the revert of the commit that added them does. */
import { clusterOf } from '../../support/operator/operator-fixtures.ts';
import type { World } from './cluster-model.ts';

/** The dotted paths of all fields, each before those inside it. Keys of maps with dots are left out. */
export function fieldsOf(spec: object): readonly string[] {
  return Object.entries(spec).flatMap(([key, value]: [string, unknown]) => {
    if (key.includes('.')) return [];
    const isObject = typeof value === 'object' && value !== null && !Array.isArray(value);
    return [key, ...(isObject ? fieldsOf(value).map((inner) => `${key}.${inner}`) : [])];
  });
}

/** Returns false if the field is absent already, or the API server would refuse its removal. */
export function revert(world: World, path: string): boolean {
  if (!fieldsOf(world.manifest).includes(path)) return false;
  const spec = structuredClone(world.manifest);
  const keys = path.split('.');
  const parent = keys.slice(0, -1).reduce((at, key) => Reflect.get(at, key) as object, spec);
  Reflect.deleteProperty(parent, keys.at(-1) ?? '');
  try {
    if (clusterOf(spec).spec.storageSpec.medium !== world.cluster.spec.storageSpec.medium)
      return false;
  } catch {
    return false;
  }
  return world.set(path, undefined);
}
