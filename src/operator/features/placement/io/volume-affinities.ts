import type {
  V1NodeSelectorTerm,
  V1PersistentVolume,
  V1PersistentVolumeClaim,
} from '@kubernetes/client-node';
import type { Clock } from '../../../../base/clock.ts';
import { type ApiVerbs, hasStatus } from '../../../kubernetes-client/kubernetes-client.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import { annotationKeys, labelKeys } from '../../../resources/labels.ts';

/**
 * A volume's affinity is set only once, but possibly after the volume was bound, so it is reread.
 */
const FRESH_MS = 10_000;

/** Reads the PersistentVolumes of one cluster by name; there may be too many to watch. */
export class VolumeAffinities {
  readonly #client: ApiVerbs<'get'>;
  readonly #clock: Clock;
  #known: ReadonlyMap<string, readonly V1NodeSelectorTerm[]> = new Map();
  #readMs = -Infinity;
  /** The volumes of the last read, whether or not it succeeded. */
  #asked = new Set<string | undefined>();
  #hasUnread = false;

  constructor(client: ApiVerbs<'get'>, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** Whether a volume is unknown because its read has failed, and not for lack of the right. */
  get hasUnread(): boolean {
    return this.#hasUnread;
  }

  /**
   * A newly bound volume is read at once, or it would count as reachable from every node. A failed
   * read keeps the cached terms, if any.
   */
  async read(
    claims: readonly V1PersistentVolumeClaim[],
  ): Promise<ReadonlyMap<string, readonly V1NodeSelectorTerm[]>> {
    const names = claims.map(({ spec }) => spec?.volumeName);
    const isFresh = this.#clock.monotonicMs() - this.#readMs < FRESH_MS;
    if (isFresh && names.every((name) => !name || this.#asked.has(name))) return this.#known;
    this.#asked = new Set(names);
    this.#readMs = this.#clock.monotonicMs();
    this.#hasUnread = false;
    const readOne = async ({ metadata, spec }: V1PersistentVolumeClaim) => {
      const [uid, name] = [metadata?.uid ?? '', spec?.volumeName];
      // The operator marks a failed member's claim as retained before it removes the member, so
      // such a claim may still be in use.
      const isKept = metadata?.annotations?.[annotationKeys.keptUntil] !== undefined;
      if (!name || (metadata?.labels?.[labelKeys.retained] === 'true' && !isKept)) return [];
      const terms = await this.#client
        .get<V1PersistentVolume>(
          resources.volume,
          { namespace: '', name },
          AbortSignal.timeout(FRESH_MS / 2),
        )
        .then((volume) => volume && (volume.spec?.nodeAffinity?.required?.nodeSelectorTerms ?? []))
        .catch((error: unknown) => {
          this.#hasUnread ||= !this.#known.has(uid) && !hasStatus(error, 403);
          return this.#known.get(uid);
        });
      return terms === undefined ? [] : [[uid, terms] as const];
    };
    this.#known = new Map((await Promise.all(claims.map(readOne))).flat());
    return this.#known;
  }
}
