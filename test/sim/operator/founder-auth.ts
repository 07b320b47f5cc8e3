import { founderVariables } from '../../../src/operator/resources/founder-password.ts';
import type { World } from './cluster-model.ts';
import type { Pod } from './objects.ts';

/** What a starting member does with the password in its pod. False if it ends for lack of one. */
export function enableAuthAsFounder({ api, auth }: World, pod: Pod): boolean {
  const { containers, volumes } = pod.manifest.spec ?? {};
  const container = containers?.find(({ name }) => name === 'etcd');
  const file = container?.env?.find(({ name }) => name === founderVariables.passwordFile)?.value;
  if (file === undefined || pod.clusterState !== 'new' || auth.isEnabled) return true;
  const mount = container?.volumeMounts?.find(({ mountPath }) => file.startsWith(mountPath));
  const secret = volumes?.find(({ name }) => name === mount?.name)?.secret;
  const password = api.passwordIn(secret?.secretName ?? '');
  if (password === undefined) return false;
  auth.setUser('root', { password: auth.users.get('root')?.password ?? password, roles: ['root'] });
  auth.isEnabled = true;
  return true;
}

/** A restore gives root the password that its init container gets. */
export function setRestoredRootPassword({ api, auth }: World, { manifest }: Pod): void {
  const variable = manifest.spec?.initContainers
    ?.flatMap(({ env = [] }) => env)
    .find(({ name }) => name === 'ETCD_TS_RESTORE_ROOT_PASSWORD');
  const password = api.passwordIn(variable?.valueFrom?.secretKeyRef?.name ?? '');
  const root = auth.users.get('root');
  if (root && password) root.password = password;
}
