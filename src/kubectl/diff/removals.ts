/**
 * Finds the fields that a real apply may remove although kubectl's dry run keeps them. Helm and
 * other tools remove the fields that they own. Also, the first server-side apply takes over the
 * fields of client-side applies in a second request, which a dry run cannot make.
 */

import type { V1ManagedFieldsEntry } from '@kubernetes/client-node';
import { isMap } from '../../operator/api/unknown-fields.ts';
import type { StoredObject } from '../cluster.ts';

export const lastApplied = 'kubectl.kubernetes.io/last-applied-configuration';

/** The flags of the dry run. `fieldManager` is empty unless the user has named one. */
export type ApplyMode = { readonly isServerSide: boolean; readonly fieldManager: string };

/**
 * Helm 3 removes fields without a server-side apply, so only the manager's name distinguishes it
 * from a patch.
 */
const helmManagers = ['helm', 'helm-controller'];

/**
 * For each field manager that applies manifests: the spec of `applied` without the fields that it
 * owns and the manifest lacks. Fields from a patch, an edit or `kubectl scale` stay.
 */
export function specsAfterAppliers(stored: StoredObject, applied: StoredObject, mode: ApplyMode) {
  const entries = stored.metadata?.managedFields ?? [];
  const appliers = entries.filter((entry) => mayRemove(entry, mode));
  const kept = [
    manifestSpec(applied, mode),
    ...entries.filter((entry) => !appliers.includes(entry)).map(specFields),
  ];
  return appliers.map((entry) => ({
    manager: entry.manager ?? '',
    spec: without(applied.spec, specFields(entry), kept),
  }));
}

function mayRemove(entry: V1ManagedFieldsEntry, mode: ApplyMode): boolean {
  const { manager = '', operation, subresource, fieldsV1 } = entry;
  if (subresource) return false;
  const path = ['f:metadata', 'f:annotations', `f:${lastApplied}`];
  if (operation === 'Update' && path.reduce(childOf, fieldsV1)) return mode.isServerSide;
  if (mode.fieldManager !== '' && manager !== mode.fieldManager) return false;
  return operation === 'Apply' || helmManagers.includes(manager);
}

function specFields(entry: V1ManagedFieldsEntry | undefined): unknown {
  return childOf(entry?.fieldsV1, 'f:spec');
}

/**
 * The fields of the manifest's spec. The plugin does not read the manifest itself, but kubectl's
 * dry run records its fields in the result.
 */
function manifestSpec({ metadata }: StoredObject, mode: ApplyMode): unknown {
  if (!mode.isServerSide)
    return childOf(JSON.parse(metadata?.annotations?.[lastApplied] ?? '{}'), 'f:spec');
  const name = mode.fieldManager || 'kubectl';
  return specFields(
    metadata?.managedFields?.find((one) => one.manager === name && one.operation === 'Apply'),
  );
}

/** `owned` is a field set. Each of `kept` is a field set or a part of a manifest. */
function without(value: unknown, owned: unknown, kept: readonly unknown[]): unknown {
  const keys = isMap(owned) ? Object.keys(owned) : [];
  const rest = (item: unknown, key: string | undefined): readonly unknown[] => {
    if (key === undefined || !keys.includes(key)) return [item];
    const inner = kept.map((one) => childOf(one, key)).filter((one) => one !== undefined);
    return inner.length === 0 ? [] : [without(item, childOf(owned, key), inner)];
  };
  if (Array.isArray(value))
    return value.flatMap((item) =>
      rest(
        item,
        keys.find((key) => isItem(item, key)),
      ),
    );
  if (!isMap(value)) return value;
  return Object.fromEntries(
    Object.entries(value).flatMap(([name, item]) =>
      rest(item, `f:${name}`).map((left) => [name, left]),
    ),
  );
}

/** In a field set, `f:NAME` is a field, and `k:{"name":"a"}` or `v:"a"` is a list's item. */
function childOf(node: unknown, key: string): unknown {
  if (Array.isArray(node)) return node.find((item) => isItem(item, key));
  return isMap(node) ? (node[key] ?? node[key.slice(2)]) : undefined;
}

function isItem(item: unknown, key: string): boolean {
  if (key.startsWith('v:')) return item === JSON.parse(key.slice(2));
  if (!key.startsWith('k:') || !isMap(item)) return false;
  const identity = JSON.parse(key.slice(2)) as object;
  return Object.entries(identity).every(([name, value]) => item[name] === value);
}
