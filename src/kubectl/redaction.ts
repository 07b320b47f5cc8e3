import type { V1ContainerState } from '@kubernetes/client-node';
import { isMap } from '../operator/api/unknown-fields.ts';
import { backupContainer } from '../operator/features/backup/backup-pod.ts';
import { restoreContainerName } from '../operator/resources/founder-restore.ts';
import { containerName } from '../operator/resources/names.ts';

export const ownContainers: readonly string[] = [
  containerName,
  backupContainer,
  restoreContainerName,
];

const mark = '[redacted]';
/**
 * A shorter secret is not searched for. It occurs everywhere by chance, and the redacted gaps would
 * reveal it.
 */
const SEARCHED_LENGTH_MIN = 4;

/**
 * Annotations and variables that the operator and Kubernetes write themselves, and that hold no
 * secrets.
 */
const ownAnnotation =
  /^(etcd-ts\.dev|(pv|volume|volume\.beta|batch|deployment)\.kubernetes\.io)\/|\/default-container$/;
const ownVariable =
  /^(ETCDCTL_(ENDPOINTS|CACERT|CERT|KEY|USER)|ETCDTS_\w+_(FAILOVER|DELAY|TIME|TIMEOUT)|ETCDTS_USER_AGENT|ETCD_TS_BACKUP_SITE|TMPDIR)$/;
/**
 * Matches a flag of the server whose value cannot be a secret: a number, a duration or a word of a
 * fixed list.
 */
const plainOption =
  /^--?([\w-]+(=(true|false|[\d.]+[a-z]{0,2}))?|(log-level|log-format|metrics|auto-compaction-mode)=\w+)$/;

/** Secrets that are recognized by their form. The first group of each pattern is kept. */
const forms = [
  /(:\/\/)[^\s/"]+(?=@)/g,
  /()-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]*/g,
  /()AGE-SECRET-KEY-[\w-]+/g,
];

/**
 * Removes secrets from a support report, in two rounds. `strip` empties the fields in which people
 * put secrets. `scrub` then removes those texts, and the values of Secrets, wherever a message or a
 * log repeats them.
 */
export class Redaction {
  /** The Secrets that the stripped objects refer to. */
  readonly secretNames = new Set<string>();
  readonly #texts = new Set<string>();
  #longestFirst: readonly string[] | undefined;

  strip(value: unknown): unknown {
    if (Array.isArray(value)) return value.map((one) => this.strip(one));
    // Annotations and the status hold whole pod templates as JSON.
    if (typeof value === 'string' && value.startsWith('{"')) {
      try {
        return JSON.stringify(this.strip(JSON.parse(value)));
      } catch {
        return value;
      }
    }
    if (!isMap(value)) return value;
    const { managedFields: _, ...fields } = value;
    return mapValues(fields, (one, key) =>
      this.#field(key, one, typeof value['name'] === 'string' ? value['name'] : ''),
    );
  }

  learn(secret: Readonly<Record<string, Buffer>>): void {
    for (const [key, bytes] of Object.entries(secret)) {
      if (key !== 'username' && !key.endsWith('.crt')) this.#hide(bytes.toString());
    }
  }

  scrub<T>(value: T): T {
    this.#longestFirst ??= [...this.#texts].sort((a, b) => b.length - a.length);
    const known = this.#longestFirst;
    return mapTexts(value, (text) => {
      const rest = known.reduce((left, secret) => left.replaceAll(secret, mark), text);
      return forms.reduce((left, form) => left.replace(form, `$1${mark}`), rest);
    }) as T;
  }

  /**
   * `owner` is the `name` in the same object as the field, that is, the name of its container or
   * environment variable.
   */
  #field(key: string, value: unknown, owner: string): unknown {
    const hide = (text: string): string => this.#hide(text);
    if (/secret(Key)?(Ref|Name)?$/i.test(key) && key !== 'connectionSecret') {
      const name = isMap(value) ? value['name'] : value;
      if (typeof name === 'string') this.secretNames.add(name);
    }
    switch (key) {
      case 'annotations':
        return mapValues(value, (one, name) =>
          ownAnnotation.test(name) ? this.strip(one) : mapTexts(one, hide),
        );
      // Variables and HTTP headers have a `name` beside their value. A toleration has a `key`
      // instead, and its value is kept.
      case 'value':
        return owner === '' || ownVariable.test(owner) ? value : mapTexts(value, hide);
      // The arguments of the operator's own containers are safe, except for the `etcdOptions`
      // below.
      case 'command':
      case 'args':
        return ownContainers.includes(owner) ? value : mapTexts(value, hide);
      case 'etcdOptions':
        return mapTexts(value, (text) =>
          plainOption.test(text)
            ? text
            : text.replace(/^(--?[\w-]+=)?(.*)$/s, (_, flag = '', rest) => flag + hide(rest)),
        );
      // A container's termination message is the end of its log, and the status may quote it.
      case 'state':
      case 'lastState': {
        const { terminated } = value as V1ContainerState;
        if (terminated?.message === undefined) return value;
        const message = ownContainers.includes(owner) ? mark : hide(terminated.message);
        return { terminated: { ...terminated, message } };
      }
      case 'volumeAttributes':
      case 'options':
        return mapTexts(value, hide);
      default:
        return this.strip(value);
    }
  }

  #hide(whole: string): string {
    for (const text of [
      whole,
      ...whole.split('\n').map((line) => line.trim().replace(/^--?[\w-]+=/, '')),
    ]) {
      if (text.length < SEARCHED_LENGTH_MIN || /^(true|false|etcd|-----[A-Z ]+-----)$/.test(text))
        continue;
      const encoded = [
        JSON.stringify(text).slice(1, -1),
        encodeURIComponent(text),
        Buffer.from(text).toString('base64'),
      ];
      for (const spelling of [text, ...encoded]) this.#texts.add(spelling);
    }
    this.#longestFirst = undefined;
    return mark;
  }
}

function mapValues(value: unknown, change: (one: unknown, key: string) => unknown): unknown {
  if (!isMap(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, change(one, key)]));
}

function mapTexts(value: unknown, change: (text: string) => string): unknown {
  if (typeof value === 'string') return change(value);
  if (Array.isArray(value)) return value.map((one) => mapTexts(one, change));
  return mapValues(value, (one) => mapTexts(one, change));
}
