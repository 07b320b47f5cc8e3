import type { FeatureIo } from '../../../feature.ts';

/**
 * Keeps a cluster from resting after a first pass that ran before the backups were listed, because
 * the end of that list wakes no cluster.
 */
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
