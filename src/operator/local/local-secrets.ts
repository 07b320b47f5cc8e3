import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import type { KubernetesObject, V1Secret } from '@kubernetes/client-node';
import { KubernetesError } from '../kubernetes-client/kubernetes-client.ts';
import type { ObjectName, Resource } from '../kubernetes-client/resources.ts';
import { labelKeys } from '../resources/labels.ts';
import { replaceFile, safeJoin, syncFolder } from './folder-files.ts';

/** Holds a Secret's annotations; hidden, because only the operator reads it. */
const NOTES_FILE = '.annotations.json';

/**
 * Stores each Secret as a folder with one owner-only file per key. As with kubelet, the name is a
 * symlink to one of two folders, so updates are atomic for readers and across crashes.
 */
export class LocalSecrets {
  readonly #folder: string;
  readonly #clusterUid: string;

  constructor(folder: string, clusterUid: string) {
    this.#folder = folder;
    this.#clusterUid = clusterUid;
  }

  folderOf(name: string): string {
    return safeJoin(this.#folder, name);
  }

  get<T extends KubernetesObject>(_: Resource, { name }: ObjectName): Promise<T | undefined> {
    const folder = this.folderOf(name);
    if (!existsSync(folder)) return Promise.resolve(undefined);
    const keys = readdirSync(folder).filter((key) => !key.startsWith('.'));
    const data = keys.map((key) => [key, readFileSync(join(folder, key)).toString('base64')]);
    const notes = join(folder, NOTES_FILE);
    const secret: V1Secret = {
      metadata: {
        name,
        // Every Secret in this folder belongs to this cluster.
        labels: { [labelKeys.clusterUid]: this.#clusterUid },
        annotations: existsSync(notes)
          ? (JSON.parse(readFileSync(notes, 'utf8')) as Record<string, string>)
          : {},
      },
      data: Object.fromEntries(data) as Record<string, string>,
    };
    return Promise.resolve(secret as T);
  }

  /** Does nothing if the Secret exists. */
  create<T extends KubernetesObject>(_: Resource, secret: T): Promise<T> {
    const name = secret.metadata?.name ?? '';
    if (existsSync(this.folderOf(name))) {
      return Promise.reject(new KubernetesError(409, 'AlreadyExists', `${name} already exists`));
    }
    this.write(secret);
    return Promise.resolve(secret);
  }

  write({ metadata, data = {} }: V1Secret): void {
    const name = metadata?.name ?? '';
    const link = this.folderOf(name);
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
    const version = mkdtempSync(join(this.#folder, `.${name}@`));
    for (const [key, text] of Object.entries(data)) {
      replaceFile(safeJoin(version, key), Buffer.from(text, 'base64').toString('utf8'));
    }
    replaceFile(join(version, NOTES_FILE), JSON.stringify(metadata?.annotations ?? {}));
    symlinkSync(basename(version), `${version}.link`);
    // Copying the folder may have turned the symlink into a directory.
    const isFolder = lstatSync(link, { throwIfNoEntry: false })?.isDirectory() === true;
    if (isFolder) rmSync(link, { recursive: true });
    renameSync(`${version}.link`, link);
    syncFolder(this.#folder);
    for (const other of readdirSync(this.#folder)) {
      if (!other.startsWith(`.${name}@`) || other === basename(version)) continue;
      rmSync(join(this.#folder, other), { recursive: true, force: true });
    }
  }
}
