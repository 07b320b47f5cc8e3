/**
 * Asks the API server whether it would admit the objects that the operator would write for a
 * manifest (forecast.ts). All requests are dry runs, so nothing is stored.
 *
 * `kubectl etcd diff` finds those objects by simulating the operator, which is called a forecast.
 */

import type { KubernetesObject, V1SelfSubjectAccessReview } from '@kubernetes/client-node';
import { messageOf } from '../../base/text/error-text.ts';
import type { EtcdCluster } from '../../operator/api/etcd-cluster.ts';
import type { Action } from '../../operator/core/action.ts';
import type { MemberPlan } from '../../operator/core/member-plan.ts';
import { isRefusal } from '../../operator/features/admission/io/refused-writes.ts';
import { hasStatus, nameOf } from '../../operator/kubernetes-client/kubernetes-client.ts';
import { type Resource, resources } from '../../operator/kubernetes-client/resources.ts';
import { memberVolumeClaim } from '../../operator/resources/claim.ts';
import { memberPodTemplate } from '../../operator/resources/member-pod.ts';
import { memberStatefulSet } from '../../operator/resources/member-stateful-set.ts';
import { podName } from '../../operator/resources/names.ts';
import type { Kubernetes } from '../command.ts';
import type { Refusal } from './assumed-cluster.ts';

const dry = { dryRun: 'All' } as const;
const accessReview: Resource = {
  apiVersion: 'authorization.k8s.io/v1',
  kind: 'SelfSubjectAccessReview',
  plural: 'selfsubjectaccessreviews',
  isNamespaced: false,
};
const storageClass: Resource = {
  apiVersion: 'storage.k8s.io/v1',
  kind: 'StorageClass',
  plural: 'storageclasses',
  isNamespaced: false,
};

export class Admission {
  /** What the dry runs could not check. */
  readonly notes = new Set<string>();
  readonly #api: Kubernetes['api'];
  readonly #namespace: string;

  constructor({ api, namespace }: Pick<Kubernetes, 'api' | 'namespace'>) {
    this.#api = api;
    this.#namespace = namespace;
  }

  async refusalOf(cluster: EtcdCluster, action: Action): Promise<Refusal | undefined> {
    const ofWrite = await this.#writeRefusal(cluster, action);
    if (ofWrite) return { of: 'write', why: ofWrite };
    const ofPod =
      action.kind === 'ensure-member' && (await this.#podRefusal(cluster, action.member));
    return ofPod ? { of: 'pod', why: ofPod } : undefined;
  }

  async #writeRefusal(cluster: EtcdCluster, action: Action): Promise<string | undefined> {
    const { volumeClaim, statefulSet } = resources;
    const namespace = this.#namespace;
    if (action.kind === 'grow-volume') {
      const patch = { spec: { resources: { requests: { storage: action.sizeRequest } } } };
      const name = { namespace, name: action.volumeName };
      return await this.#answer(
        'patch',
        volumeClaim,
        this.#api.mergePatch(volumeClaim, name, patch, '', dry),
      );
    }
    if (action.kind === 'ensure-volume') {
      await this.#checkClass(action.volume.storageClassName);
      return await this.#create(volumeClaim, memberVolumeClaim(cluster, action.volume));
    }
    if (action.kind !== 'ensure-member') return undefined;
    return await this.#create(statefulSet, memberStatefulSet(cluster, action.member));
  }

  async #podRefusal(cluster: EtcdCluster, plan: MemberPlan): Promise<string | undefined> {
    const template = memberPodTemplate(cluster, plan);
    const metadata = {
      ...template.metadata,
      namespace: this.#namespace,
      name: podName(plan.workloadName),
    };
    return await this.#create(resources.pod, {
      apiVersion: 'v1',
      kind: 'Pod',
      ...template,
      metadata,
    });
  }

  /**
   * Checks that the class exists. The API server admits a claim of any class, because volumes may
   * be made by hand.
   */
  async #checkClass(name: string | undefined): Promise<void> {
    if (!name) return;
    const problem = await this.#api.get(storageClass, { namespace: '', name }).then(
      (found) => found === undefined && 'does not exist, so new claims may never be bound',
      () => 'could not be read, and is assumed to exist',
    );
    if (problem) this.notes.add(`StorageClass ${name} ${problem}`);
  }

  async #create(resource: Resource, object: KubernetesObject): Promise<string | undefined> {
    const api = this.#api;
    // Drop the owner references, because setting one needs further permissions.
    const unowned = { ...object, metadata: { ...object.metadata, ownerReferences: [] } };
    const refusal = await this.#answer(
      'create',
      resource,
      api.create(resource, unowned, undefined, dry),
    );
    if (refusal === undefined || !(await api.get(resource, nameOf(object)))) return refusal;
    const quotas = await api.list(resources.resourceQuota, this.#namespace, '');
    if (quotas.items.length === 0) return refusal;
    this.notes.add(
      `a dry run failed, perhaps only because a quota also counts the present ${resource.kind}: ${refusal}`,
    );
    return undefined;
  }

  async #answer(
    verb: string,
    { plural }: Resource,
    write: Promise<unknown>,
  ): Promise<string | undefined> {
    try {
      await write;
    } catch (error) {
      // 409 (already exists) is fine, because the name is checked only after admission has passed.
      // 404 is fine too: it is about a PVC that exists only in the forecast.
      if (hasStatus(error, 409) || hasStatus(error, 404)) return undefined;
      if (!isRefusal(error)) throw error;
      if (await this.#isAllowed(verb, plural)) return messageOf(error);
      this.notes.add(`you may not ${verb} ${plural}, so they were not tried at the API server`);
    }
    return undefined;
  }

  /**
   * Admission and authorization both answer 403. Only a refusal by admission would stop the
   * operator too.
   */
  async #isAllowed(verb: string, resource: string): Promise<boolean> {
    const { apiVersion, kind } = accessReview;
    const spec = { resourceAttributes: { namespace: this.#namespace, verb, resource } };
    const review = await this.#api.create<V1SelfSubjectAccessReview>(accessReview, {
      apiVersion,
      kind,
      spec,
    });
    return review.status?.allowed === true;
  }
}
