/** The labels and annotations that a manifest adds to an object. The object records their keys. */
import { contentHash } from './content-hash.ts';
import { annotationKeys } from './labels.ts';

export type AddedMetadata = {
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
};

/** A hash of the additions and their keys, such as `HASH labels:team`; '' if there are none. */
export function addedRecord({ labels = {}, annotations = {} }: AddedMetadata): string {
  const keys = Object.entries({ labels, annotations }).flatMap(([part, map]) =>
    Object.keys(map).map((key) => `${part}:${key}`),
  );
  return keys.length === 0 ? '' : [contentHash({ labels, annotations }), ...keys.sort()].join(' ');
}

/** The merge patch for the metadata of an object that has the record `before`. */
export function addedPatch(added: AddedMetadata, before = '') {
  const removed = (part: string) =>
    Object.fromEntries(
      before
        .split(' ')
        .flatMap((word) => (word.startsWith(part) ? [[word.slice(part.length), null]] : [])),
    );
  return {
    labels: { ...removed('labels:'), ...added.labels },
    annotations: {
      ...removed('annotations:'),
      ...added.annotations,
      [annotationKeys.added]: addedRecord(added) || null,
    },
  };
}
