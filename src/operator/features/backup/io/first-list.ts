import type { FeatureIo } from '../../../feature.ts';

/**
 * Requests one more reconcile pass if a cluster's first pass ran before the EtcdBackups were
 * listed. The end of that list triggers no pass, so the cluster would otherwise wait for its long
 * polling interval.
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
