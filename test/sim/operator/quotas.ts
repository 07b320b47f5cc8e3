/** Prefix quotas: a user who changes them, kubelets that bring their file, and members that count. */
import assert from 'node:assert/strict';
import type { Random } from '../../../src/base/random.ts';
import { inBytes } from '../../../src/operator/api/cluster/quotas.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { QuotaUsage, SpaceReport } from '../../../src/proto/generated/etcdtspb.ts';
import type { World } from './cluster-model.ts';
import { chance, pick } from './draw.ts';
import type { Pod } from './objects.ts';
import { type Handler, on } from './rpc.ts';

/** The tests' fixed seeds keep their stories. */
export function isQuotaSeed(seed: number): boolean {
  return seed >= 100_000 && seed % 3 === 1;
}

type Entry = { readonly prefix: string; readonly size: number; readonly mode: string };
type Mounted = { readonly text: string; readonly syncedMs: number };

const kubeletSyncMs = 90_000;
/** This prefix has all of the store's bytes, and is limited once its history is this large. */
const churning = { prefix: '/a/', historyMax: 60 };

export class Quotas {
  readonly #world: World;
  readonly #mounted = new WeakMap<Pod, Mounted>();
  #random: Random | undefined;

  constructor(world: World) {
    this.#world = world;
  }

  get isOn(): boolean {
    return this.#random !== undefined;
  }

  /** The draws come from a source of their own, and shift no others. */
  begin(random: Random): void {
    this.#random = random;
    if (chance(random, 50)) this.change();
  }

  trouble(): void {
    if (this.#random === undefined) return;
    if (chance(this.#random, 8)) this.change();
    if (chance(this.#random, 1)) this.#world.api.delete('ConfigMap', 'main-quotas');
  }

  change(): void {
    const random = this.#random;
    if (random === undefined) return;
    const quotas = [churning.prefix, '/b/', '/"c\n/']
      .filter(() => chance(random, 60))
      .map((prefix) => ({
        prefix,
        size: pick(random, ['8', '12', '1Ki']),
        mode: pick(random, [undefined, 'Warn']),
      }));
    this.#world.set('quotas', chance(random, 20) ? undefined : quotas);
  }

  /** A kubelet reads the ConfigMap for a new pod, after a prompt, and now and then. */
  tick(): void {
    if (!this.isOn) return;
    const nowMs = this.#world.clock.wallMs();
    for (const pod of this.#world.pods.values()) {
      const { syncedMs = -Infinity } = this.#mounted.get(pod) ?? {};
      if (nowMs - syncedMs >= kubeletSyncMs || (pod.refreshedMs ?? 0) >= syncedMs)
        this.#mounted.set(pod, { text: this.#fileOf(pod), syncedMs: nowMs });
    }
  }

  /** Follows the pod's variable to a mount, a volume and a key, as kubelet and the server do. */
  #fileOf({ manifest: { spec } }: Pod): string {
    const { env, volumeMounts } = spec?.containers.find(({ name }) => name === 'etcd') ?? {};
    const path = env?.find(({ name }) => name === 'ETCDTS_PREFIX_QUOTA_FILE')?.value ?? '';
    const mount = volumeMounts?.find(({ mountPath }) => path.startsWith(`${mountPath}/`));
    const source = spec?.volumes?.find(({ name }) => name === mount?.name)?.configMap;
    if (source?.optional !== true) this.#world.accuse('makes a pod wait for its quotas');
    const { data } = this.#world.api.get('ConfigMap', source?.name ?? '') ?? {};
    return data?.[path.slice(`${mount?.mountPath}/`.length)] ?? '';
  }

  #entriesOf(pod: Pod | undefined): readonly Entry[] {
    const { text } = (pod && this.#mounted.get(pod)) ?? {};
    return text ? (JSON.parse(text) as { quotas: Entry[] }).quotas : [];
  }

  handlers(name: string): readonly Handler[] {
    if (!this.isOn) return [];
    const { store, pods } = this.#world;
    const usageOf = ({ prefix, size: sizeBytes, mode }: Entry): QuotaUsage => {
      const { liveBytes: usedBytes = 0, historyBytes = 0 } =
        prefix === churning.prefix ? store.contents : {};
      const isEnforced = mode === 'Enforce';
      return {
        prefix,
        sizeBytes,
        isEnforced,
        isCounted: true,
        usedBytes,
        historyBytes,
        liveKeys: 0,
        refusals: 0,
        isHistoryLimited: isEnforced && historyBytes > churning.historyMax,
      };
    };
    return [
      on(methods.Top.Quotas, () => ({
        quotas: this.#entriesOf(pods.get(name)).map(usageOf),
        fileError: '',
      })),
      on(methods.Top.Space, () => ({ report: { total: store.contents } as SpaceReport })),
    ];
  }

  /** Whether a kubelet has yet to bring the ConfigMap as it is now. */
  get isOnItsWay(): boolean {
    const pods = this.isOn ? [...this.#world.pods.values()] : [];
    return pods.some((pod) => this.#mounted.get(pod)?.text !== this.#fileOf(pod));
  }

  checkGoal(): void {
    const { cluster, members, pods, api } = this.#world;
    if (!this.isOn) return assert.equal(api.get('ConfigMap', 'main-quotas'), undefined);
    const wanted = inBytes(cluster.spec.quotas).map(({ prefix, sizeBytes: size, mode }) => {
      return { prefix, size, mode };
    });
    for (const { name } of members) {
      const found = new Set(this.#entriesOf(pods.get(name)));
      assert.deepEqual(found, new Set(wanted), `the quotas of ${name}`);
    }
    const { prefixes = [], pending } = cluster.status?.quotas ?? {};
    assert.deepEqual([prefixes.length, pending], [wanted.length, undefined], 'status.quotas');
  }
}
