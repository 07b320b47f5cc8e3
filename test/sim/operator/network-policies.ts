/**
 * The namespace's NetworkPolicies, and whom they admit. They are judged, but drop no packet of the
 * model: a foreign policy that separates the members is the strain `isolated`.
 */
import assert from 'node:assert/strict';
import type { V1NetworkPolicy, V1Service } from '@kubernetes/client-node';
import type { Random } from '../../../src/base/random.ts';
import { foreignPoliciesOf } from '../../../src/operator/features/network/foreign-policies.ts';
import { admittedBy, foreignPolicies, inPod } from '../../support/operator/network-policies.ts';
import { podSettings } from '../../support/operator/operator-fixtures.ts';
import type { World } from './cluster-model.ts';
import { chance, pick } from './draw.ts';

/** A third of the fresh seeds. The smaller seeds, which tests name, keep their course. */
export function isPolicySeed(seed: number): boolean {
  return seed >= 100_000 && seed % 3 === 0;
}

export class NetworkPolicies {
  /** Whether an admission rule refuses the default policy. */
  isRefused = false;
  readonly #world: World;
  /** Set if the operator runs in a pod. These numbers shift no other draw. */
  #random: Random | undefined;
  #foreign: V1NetworkPolicy[] = [];
  /** Undefined until the first member exists. */
  #hasStartedEmpty: boolean | undefined;
  /** Whether the cluster has ever had a reason to be without the default policy. */
  #isExempt = false;
  /** Whether such a reason has ever taken effect. */
  #mayOpen = false;

  constructor(world: World) {
    this.#world = world;
  }

  get settings() {
    return this.#random ? inPod : podSettings;
  }

  get observed() {
    return foreignPoliciesOf(this.#world.cluster, this.#foreign);
  }

  begin(random: Random): void {
    this.#random = random;
    this.isRefused = chance(random, 15);
    if (chance(random, 30)) this.#change(random);
  }

  trouble(): void {
    if (this.#random && chance(this.#random, 4)) this.#change(this.#random);
  }

  #change(random: Random): void {
    const world = this.#world;
    const changes = {
      'a foreign policy': () => this.#foreign.push(pick(random, Object.values(foreignPolicies))),
      'no foreign policy': () => (this.#foreign = []),
      'a Service type': () => world.set('service.type', pick(random, ['NodePort', 'ClusterIP'])),
      'the field': () =>
        world.set('networkPolicy', pick(random, [undefined, undefined, {}, { enabled: false }])),
      'a lost record': () => {
        const { network: _, ...status } = world.cluster.status ?? {};
        if (!('phase' in status)) return;
        world.cluster = { ...world.cluster, status };
        // Just after a recreation the peer Service is gone too, and only retained volumes are left.
        if (status.clusterID && !world.objects.has('Service/main-peer'))
          this.#hasStartedEmpty = this.#isOnClaims;
      },
    };
    const [name, change] = pick(random, Object.entries(changes));
    world.trace.push(`network: ${name}`);
    change();
    this.note();
  }

  /** A recreated cluster is one on retained volumes, unless a backup has brought its status back. */
  noteRecreation(): void {
    this.#hasStartedEmpty = this.#world.cluster.status?.network?.startedEmpty ?? this.#isOnClaims;
    this.#isExempt = true;
  }

  get #isOnClaims(): boolean {
    return [...this.#world.volumes.values()].some(
      (one) => one.protections?.includes('network-policy') && !one.retained,
    );
  }

  /** Looks at the world after each change, since a write may be judged minutes after its cause. */
  note(): void {
    if (this.#random === undefined) return;
    const { cluster, workloads, pods, auth } = this.#world;
    const { spec } = cluster;
    const [founder] = workloads.values();
    // The model's backups count as those of a cluster that had the policy.
    if (founder) this.#hasStartedEmpty ??= cluster.spec.replica === undefined;
    const isAsked =
      spec.auth?.enabled === true || (spec.service?.type ?? 'ClusterIP') !== 'ClusterIP';
    this.#isExempt ||=
      isAsked ||
      this.isRefused ||
      this.#foreign.length > 0 ||
      spec.networkPolicy?.enabled === false;
    this.#mayOpen ||= auth.isEnabled || this.#isExposed || spec.networkPolicy !== undefined;
    const mustBeClosed = this.#hasStartedEmpty && !this.#isExempt && pods.size > 0;
    if (mustBeClosed && this.#admitted(2379).includes('stranger'))
      this.#world.accuse('lets every namespace reach a new cluster');
  }

  delete(name: string): void {
    this.note();
    if (name === 'main.default' && !this.#mayOpen && this.#hasStartedEmpty)
      this.#world.accuse('opens the client port before anything else protects it');
    this.#world.objects.delete(`NetworkPolicy/${name}`);
  }

  checkGoal(): void {
    if (this.#random === undefined) return;
    const { cluster, auth, objects } = this.#world;
    if (this.#hasStartedEmpty && !this.#world.isMemory())
      assert.ok(this.#isOnClaims, 'no claim has the record');
    const admitted = this.#admitted(2379);
    assert.equal(cluster.status?.network?.admits === 'Everyone', admitted.includes('stranger'));
    if (objects.has('NetworkPolicy/main.default')) {
      assert.ok(this.#hasStartedEmpty, 'a default policy for earlier data');
      assert.deepEqual(this.#admitted(2380).slice(0, 2), ['member', 'operator']);
      assert.deepEqual(admitted.slice(0, 3), ['member', 'operator', 'backup']);
    }
    if (cluster.spec.networkPolicy?.enabled === true) return;
    const isRestricted = this.#foreign.some(
      (one) => one === foreignPolicies.deny || one === foreignPolicies.oneApplication,
    );
    if (isRestricted) assert.ok(!admitted.includes('neighbour'), 'a stricter policy is widened');
    if (this.#foreign.some(({ spec }) => spec?.policyTypes?.includes('Ingress'))) return;
    const isOpen = auth.isEnabled || this.#isExposed || cluster.spec.networkPolicy !== undefined;
    const isClosed = this.#hasStartedEmpty === true && !isOpen && !this.isRefused;
    assert.equal(admitted.includes('stranger'), !isClosed, 'whether strangers are admitted');
    assert.ok(admitted.includes('neighbour'), 'the namespace is locked out');
    assert.ok(this.#admitted(2381).includes('stranger'), 'the metrics are closed');
  }

  get #isExposed(): boolean {
    const service: V1Service | undefined = this.#world.objects.get('Service/main');
    return service?.spec?.type === 'NodePort';
  }

  #admitted(port: number): readonly string[] {
    const own = [...this.#world.objects.values()].filter(({ kind }) => kind === 'NetworkPolicy');
    return admittedBy([...own, ...this.#foreign], port);
  }
}
