import type { FeatureIo } from '../../../feature.ts';

/** The first pass may precede the first list of backups, whose end wakes no cluster. */
export function awaitFirstList(): FeatureIo {
  let [isFirst, isListed] = [true, false];
  return {
    recall: ({ backups }) => {
      isListed = backups !== undefined;
      return {};
    },
    isBehind: () => isFirst && !isListed,
    end: () => void (isFirst = false),
  };
}
