/** The pods of Jobs and of the stream's Deployment: backups, trial restores and readers of volumes. */
import type {
  KubernetesObject,
  V1Deployment,
  V1Job,
  V1PersistentVolumeClaim,
  V1PodTemplateSpec,
} from '@kubernetes/client-node';
import { claimOf, type Kubernetes, namespace } from './kubernetes.ts';

/** A Job ends within one step, if it can end at all. Returns whether the stream runs. */
export function runHelperPods(api: Kubernetes): boolean {
  for (const job of api.all<V1Job>('Job')) if (!job.status) runJob(api, job);
  const streams = api.all<V1Deployment>('Deployment');
  for (const stream of streams) {
    if (!api.find('Pod', `${stream.metadata?.name}-pod`))
      putPod(api, stream, stream.spec?.template, { running: {} });
  }
  return streams.length > 0;
}

function runJob(api: Kubernetes, job: V1Job): void {
  const { data } = api;
  const { template } = job.spec ?? {};
  const [container = { name: '' }] = template?.spec?.containers ?? [];
  const verb = container.command?.at(-1);
  const claim = api.find<V1PersistentVolumeClaim>('PersistentVolumeClaim', claimOf(template?.spec));
  if (verb === 'identify' && claim?.status?.phase !== 'Bound') return;
  const result =
    verb === 'identify'
      ? data.identify(claim?.spec?.volumeName)
      : verb === 'save'
        ? data.save()
        : data.select(container) && {};
  // A backup tries again until the cluster answers.
  if (verb === 'save' && result === undefined) return;
  const terminated = result
    ? { exitCode: 0, message: JSON.stringify(result) }
    : { exitCode: 1, message: 'Error: it is refused' };
  putPod(api, job, template, { terminated });
  const conditions = [{ type: result ? 'Complete' : 'Failed', status: 'True' }];
  api.put({ ...job, status: { conditions } });
}

function putPod(
  api: Kubernetes,
  { apiVersion = '', kind = '', metadata: { name = '', uid = '' } = {} }: KubernetesObject,
  template: V1PodTemplateSpec | undefined,
  state: object,
): void {
  const labels = { ...template?.metadata?.labels, 'batch.kubernetes.io/job-name': name };
  const ownerReferences = [{ apiVersion, kind, name, uid }];
  api.put({
    kind: 'Pod',
    metadata: { namespace, name: `${name}-pod`, labels, ownerReferences },
    spec: { containers: [] },
    status: { podIP: '127.0.0.1', containerStatuses: [{ name: 'backup', state }] },
  });
}
