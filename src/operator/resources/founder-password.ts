import type { V1EnvVar, V1Volume, V1VolumeMount } from '@kubernetes/client-node';
import type { MemberPlan } from '../core/member-plan.ts';

export const founderVariables = {
  passwordFile: 'ETCDTS_FOUNDER_ROOT_PASSWORD_FILE',
  state: 'ETCDTS_FOUNDER_STATE',
} as const;

const name = 'etcd-ts-root-password';
const mountPath = '/etc/etcd-ts/root';

/**
 * Gives root's password to a founder (an initial member), which enables authentication with it. The
 * password is a file, because kubelet would expand a variable if the manifest's options named it.
 * The Secret is optional, because the pod must be able to restart after the Secret is lost.
 */
export function founderPasswordPart(
  { rootSecret }: MemberPlan,
  state: V1EnvVar,
): { readonly env: V1EnvVar[]; readonly mounts: V1VolumeMount[]; readonly volumes: V1Volume[] } {
  if (rootSecret === undefined) return { env: [], mounts: [], volumes: [] };
  const { name: secretName, key } = rootSecret;
  const secret = { secretName, items: [{ key, path: key }], optional: true, defaultMode: 0o440 };
  return {
    env: [
      { name: founderVariables.passwordFile, value: `${mountPath}/${key}` },
      { ...state, name: founderVariables.state },
    ],
    mounts: [{ name, mountPath, readOnly: true }],
    volumes: [{ name, secret }],
  };
}
