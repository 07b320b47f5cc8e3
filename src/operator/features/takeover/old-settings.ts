import type { V1Container, V1EnvVar, V1StatefulSet, V1VolumeMount } from '@kubernetes/client-node';
import type { Labels, SecretKey } from '../../api/cluster/takeover.ts';
import { assertWithin } from './bounds.ts';

/**
 * For a takeover of an existing etcd StatefulSet: reads etcd's settings from its pod template, as
 * kubelet and etcd would for the first pod.
 */

/** The decoded Secrets and ConfigMaps that a template refers to, by name. */
export type Contents = Readonly<Record<'secrets' | 'configMaps', ReadonlyMap<string, Labels>>>;

export type OldSettings = {
  readonly container: V1Container;
  /**
   * The settings, by flag name. A variable counts under its flag's name: `ETCD_DATA_DIR` is
   * `data-dir`.
   */
  readonly flags: ReadonlyMap<string, string>;
  /** Where a setting comes from, if that is a Secret. */
  readonly secretOf: (flag: string) => SecretKey | undefined;
  /** Where a file comes from, if that is a Secret. */
  readonly fileOf: (path: string | undefined) => SecretKey | undefined;
};

export function etcdContainer({ spec }: V1StatefulSet): V1Container | undefined {
  const containers = spec?.template.spec?.containers ?? [];
  return containers.length === 1
    ? containers[0]
    : containers.find(({ name }) => name.includes('etcd'));
}

export function referencesOf(set: V1StatefulSet): Record<keyof Contents, string[]> {
  const { env = [], envFrom = [], volumeMounts = [] } = etcdContainer(set) ?? {};
  const names = (refs: readonly ({ name?: string | undefined } | undefined)[]) =>
    refs.flatMap((one) => one?.name ?? []);
  return {
    secrets: names([
      ...env.map(({ valueFrom }) => valueFrom?.secretKeyRef),
      ...envFrom.map(({ secretRef }) => secretRef),
      ...volumeMounts.flatMap(({ name }) => secretsIn(set, name)),
    ]),
    configMaps: names([
      ...env.map(({ valueFrom }) => valueFrom?.configMapKeyRef),
      ...envFrom.map(({ configMapRef }) => configMapRef),
    ]),
  };
}

export function settingsOf(
  set: V1StatefulSet,
  container: V1Container,
  contents: Contents,
): OldSettings {
  const variables = new Map<string, string>();
  const origins = new Map<string, SecretKey | undefined>();
  // Variables that refer to each other can double in length at each step, so their total is
  // limited.
  let characters = 0;
  const counted = (text: string): string => {
    characters += text.length;
    assertWithin('characters in variables', characters);
    return text;
  };
  const expand = (text: string) =>
    text.replace(/\$\$|\$\(([\w.-]+)\)/g, (all, name?: string) =>
      name === undefined ? '$' : counted(variables.get(name) ?? all),
    );
  const fields: Labels = {
    'metadata.name': `${set.metadata?.name}-0`,
    'metadata.namespace': set.metadata?.namespace ?? '',
  };
  for (const { name, value = '', valueFrom } of variablesOf(container, contents)) {
    const { secretKeyRef: secret, configMapKeyRef: map, fieldRef } = valueFrom ?? {};
    const stored = secret
      ? contents.secrets.get(secret.name ?? '')?.[secret.key]
      : map && contents.configMaps.get(map.name ?? '')?.[map.key];
    variables.set(
      counted(name),
      counted(stored ?? fields[fieldRef?.fieldPath ?? ''] ?? expand(value)),
    );
    origins.set(name, secret && { name: secret.name ?? '', key: secret.key });
  }
  const flags = new Map<string, string>();
  for (const [name, value] of variables) {
    if (name.startsWith('ETCD_') && value !== '')
      flags.set(name.slice(5).toLowerCase().replaceAll('_', '-'), value);
  }
  for (const [name, value] of argumentsOf(container)) flags.set(name, expand(value));
  return {
    container,
    flags,
    secretOf: (flag) => origins.get(variableOf(flag)),
    fileOf: (path = '') => {
      const mount = mountOf(container, path);
      const file = `${mount?.subPath ?? ''}/${path.slice(mount?.mountPath.length)}`
        .split('/')
        .filter(Boolean)
        .join('/');
      return secretsIn(set, mount?.name)
        .map(({ name = '', items }) => ({
          name,
          key: items ? (items.find((one) => one.path === file)?.key ?? '') : file,
        }))
        .find(({ name, key }) => contents.secrets.get(name)?.[key] !== undefined);
    },
  };
}

export function variableOf(flag: string): string {
  return `ETCD_${flag.toUpperCase().replaceAll('-', '_')}`;
}

/** The flags of a command line: `--a=b`, `--a b` and `--a`. */
export function argumentsOf({ command = [], args = [] }: V1Container): ReadonlyMap<string, string> {
  const words = [...command, ...args];
  const flags = new Map<string, string>();
  for (const [at, word] of words.entries()) {
    const [, name, value] = /^--?([a-z][^=]*)(?:=(.*))?$/s.exec(word) ?? [];
    const next = words[at + 1] ?? '-';
    if (name !== undefined) flags.set(name, value ?? (next.startsWith('-') ? 'true' : next));
  }
  return flags;
}

/** The innermost mount that holds a path. */
export function mountOf(
  { volumeMounts = [] }: V1Container,
  path: string,
): V1VolumeMount | undefined {
  return volumeMounts
    .filter(({ mountPath }) => `${path}/`.startsWith(mountPath.replace(/(?<!\/)\/*$/, '/')))
    .sort((a, b) => b.mountPath.length - a.mountPath.length)[0];
}

export function isOn(value: string | undefined): boolean {
  return /^(1|t|true|yes)$/i.test(value ?? '');
}

function variablesOf(
  { env = [], envFrom = [] }: V1Container,
  contents: Contents,
): readonly V1EnvVar[] {
  let count = env.length;
  const whole = envFrom.flatMap(({ prefix = '', secretRef, configMapRef }) => {
    const { name = '' } = secretRef ?? configMapRef ?? {};
    const keys = Object.keys(contents[secretRef ? 'secrets' : 'configMaps'].get(name) ?? {});
    count += keys.length;
    assertWithin('variables', count);
    return keys.map((key) => ({
      name: prefix + key,
      valueFrom: { [secretRef ? 'secretKeyRef' : 'configMapKeyRef']: { name, key } },
    }));
  });
  return [...whole, ...env];
}

function secretsIn({ spec }: V1StatefulSet, volumeName: string | undefined) {
  const { secret, projected } =
    spec?.template.spec?.volumes?.find(({ name }) => name === volumeName) ?? {};
  if (secret !== undefined) return [{ name: secret.secretName, items: secret.items }];
  return (projected?.sources ?? []).flatMap(({ secret: one }) =>
    one ? [{ name: one.name, items: one.items }] : [],
  );
}
