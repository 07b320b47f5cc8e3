import * as z from 'zod';
import type { HistorySummary } from '../../../base/reports/history-summary.ts';
import { maybeProtections } from '../../../base/reports/protections.ts';
import type { RestoredStatus } from '../../api/etcd-cluster.ts';
import { omitUndefined } from '../../api/schema.ts';
import { maybeJson } from '../../resources/json-text.ts';
/**
 * A trial: a Job or process that restores a backup into temporary space, to check that it is
 * usable.
 */
export type ObservedTrial = {
  /** '' if the trial could not be created; `message` then says why. */
  readonly uid: string;
  /** The `restoreHash` of the source being tried. */
  readonly hash: string;
  readonly state: 'running' | 'passed' | 'failed';
  /** What the trial waits for, or why it has failed; '' when all is well. */
  readonly message: string;
  /**
   * Whether the trial gets no pod, perhaps because the namespace requires resource requests and the
   * trial has none.
   */
  readonly mayLackRequests?: boolean;
  /** The node that an unfinished trial was assigned to, if the operator chose it. */
  readonly nodeName?: string;
  /** Why the API server would refuse the claim that the backup is restored onto. */
  readonly claimRefusal?: string;
  readonly isBeingDeleted: boolean;
};

/** Whether a volume of a withdrawn restore has a member's data. */
export type VolumeReading =
  | { readonly kind: 'data' | 'empty' }
  | { readonly kind: 'unreadable'; readonly why: string };

/**
 * How the data on the volumes that an earlier cluster has left compares with the backups that
 * `spec.bootstrap.restore` points to. `continued` means that those backups include a later cluster,
 * the `successor`, which was restored from this data.
 */
export type KeptData =
  | { readonly kind: 'reading' }
  | { readonly kind: 'unknown'; readonly why: string }
  | {
      readonly kind: 'continued';
      readonly clusterID: string;
      readonly revision: number;
      readonly successor: HistorySummary;
    };

export type ReplacedVolume = {
  readonly memberName: string;
  readonly name: string;
  readonly id: string;
  /** The id of the cluster whose data the volume holds, in hexadecimal. */
  readonly clusterId: string;
  /** A Kubernetes quantity; left out where a volume has no size of its own. */
  readonly sizeRequest?: string | undefined;
  /** The command that deletes all volumes of that cluster. */
  readonly removal: string;
};

/** The result is validated, because the container that writes it may run any image. */
const restoreResult = z
  .object({
    clusterId: z.string().regex(/^[0-9a-f]{0,16}$/),
    backup: z.string(),
    savedAt: z.string(),
    history: z.string(),
    warning: z.string(),
    revision: z.int(),
    bumpedRevision: z.int(),
    keys: z.int(),
    beganEmpty: z.boolean(),
    // These values go into a suggested command, so their format is strict.
    later: z.object({
      history: z.string().regex(/^[0-9a-f]{8}$/),
      clusterID: z.string().regex(/^[0-9a-f]{1,16}$/),
      revision: z.int(),
    }),
  })
  .partial();

/**
 * Parses the content of `--result-file`. The restore counts as done even if the content is missing.
 * Returns undefined if the member has started without data.
 */
export function readRestored(text: string | undefined): RestoredStatus | undefined {
  const result = restoreResult.safeParse(maybeJson(text)).data ?? {};
  const { clusterId = '', beganEmpty, ...rest } = result;
  return beganEmpty ? undefined : { ...omitUndefined(rest), clusterID: clusterId };
}

/**
 * Reads the protective defaults of the backed-up cluster, such as https
 * (base/reports/protections.ts), from the content of `--result-file`. The status does not keep
 * them.
 */
export function readRestoredProtections(text: string | undefined): string | undefined {
  return maybeProtections((maybeJson(text) as { protections?: unknown } | undefined)?.protections);
}
