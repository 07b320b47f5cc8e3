/** A namespace's quotas, policies and mutating webhooks. */
import type {
  KubernetesObject,
  V1PodTemplateSpec,
  V1Service,
  V1StatefulSet,
} from '@kubernetes/client-node';
import { KubernetesError } from '../../../src/operator/kubernetes-client/kubernetes-client.ts';
import type { World } from './cluster-model.ts';
import type { Volume } from './objects.ts';
import { storageClasses } from './scheduler.ts';

export class Admission {
  quota = { pods: Infinity, claims: Infinity };
  /** The label that pods need. A policy engine may check the templates of workloads too. */
  policy: { readonly team: string; readonly checksWorkloads: boolean } | undefined;
  /** Whether webhooks point images to a mirror, add a sidecar, and rename the ports of Services. */
  rewrites = false;
  /** The taint whose toleration the platform adds, as GKE does for its Arm nodes. */
  toleratedTaint: string | undefined;
  /** The last generation of the manifest in which a write was refused. */
  refusedGeneration = 0;

  podRefusal({ pods }: World, pod: V1PodTemplateSpec): string | undefined {
    if (pod.spec?.serviceAccountName === 'missing') return 'serviceaccount "missing" not found';
    return pods.size >= this.quota.pods ? 'exceeded quota: pods' : this.#policyRefusal(pod);
  }

  admitClaim({ volumes }: World): void {
    if (volumes.size >= this.quota.claims) forbid('exceeded quota: persistentvolumeclaims');
  }

  /** Returns the object as it is stored, or throws. */
  admit(object: KubernetesObject): KubernetesObject {
    const stored = this.rewrites || this.toleratedTaint ? structuredClone(object) : { ...object };
    if (stored.kind === 'Service') {
      const { type, ports = [] } = (stored as V1Service).spec ?? {};
      if (type === 'LoadBalancer') forbid('policy: no load balancers');
      for (const port of this.rewrites ? ports : []) port.name = `tcp-${port.name}`;
    }
    const pod = (stored as V1StatefulSet).spec?.template;
    if (pod?.spec === undefined) return stored;
    this.admitTemplate(pod);
    if (this.toleratedTaint)
      (pod.spec.tolerations ??= []).push({ key: this.toleratedTaint, operator: 'Exists' });
    if (!this.rewrites) return stored;
    for (const one of pod.spec.containers) one.image = `mirror.example/${one.image}`;
    pod.spec.containers.unshift({ name: 'proxy', image: 'mirror.example/proxy' });
    return stored;
  }

  admitTemplate(pod: V1PodTemplateSpec): void {
    const refusal = this.policy?.checksWorkloads && this.#policyRefusal(pod);
    if (refusal) forbid(refusal);
  }

  #policyRefusal({ metadata }: V1PodTemplateSpec): string | undefined {
    const team = this.policy?.team;
    const isMet = team === undefined || metadata?.labels?.['team'] === team;
    return isMet ? undefined : `policy: pods need the label team=${team}`;
  }
}

export function volumeRefusal({ className = 'network' }: Volume): string | undefined {
  return className in storageClasses ? undefined : `storageclass "${className}" not found`;
}

function forbid(why: string): never {
  throw new KubernetesError(403, 'Forbidden', why);
}

/** New rules, and mistakes in the manifest. Each lasts until a person reads of it in the status. */
export const admissionChanges: Readonly<Record<string, (world: World) => void>> = {
  'a quota of pods': ({ admission, random }) => {
    admission.quota.pods = random.below(5);
  },
  'a quota of claims': ({ admission, random }) => {
    admission.quota.claims = random.below(5);
  },
  'a policy': (world) => {
    const checksWorkloads = world.random.below(2) === 0;
    world.admission.policy = { team: `team${world.nextId()}`, checksWorkloads };
  },
  'a missing account': (world) => world.set('podTemplate.spec.serviceAccountName', 'missing'),
  'a missing class': (world) => {
    if (!world.isMemory()) world.set('storageSpec.storageClassName', 'missing');
  },
  'a load balancer': (world) => world.set('service.type', 'LoadBalancer'),
};
