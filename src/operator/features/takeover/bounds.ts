/**
 * A takeover, which migrates an existing etcd StatefulSet to the operator, reads objects that
 * anyone in the namespace may have written. These bounds are far above any installation of etcd,
 * and keep a crafted object from exhausting the operator's memory.
 */
export const takeoverBounds = {
  replicas: 64,
  variables: 4_096,
  'characters in variables': 1 << 20,
  'Secrets or ConfigMaps': 64,
  'keys in a Secret or ConfigMap': 1_024,
};

export function assertWithin(what: keyof typeof takeoverBounds, count: number): void {
  if (count > takeoverBounds[what])
    throw new Error(`there are more than ${takeoverBounds[what]} ${what}`);
}
