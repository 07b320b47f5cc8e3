/**
 * The default client TLS, for a cluster that begins with passwords and has no `spec.tls.client`.
 */
import { willRequireAuth } from '../../api/cluster/users.ts';
import { stateOf } from '../../core/derive-state.ts';
import { isBeingTakenOver } from '../../core/lifecycle.ts';
import type { Reporter, StepInput } from '../../core/step.ts';
import { persistentWarning } from '../../core/warnings.ts';
import { hasStartedWith } from '../network/started-empty.ts';
import { isClientUnspecified, withClientTls } from './secret-names.ts';

export function withDefaultClients(input: StepInput): StepInput {
  if (!isClientUnspecified(input.cluster) || !acceptsTls(input)) return input;
  return { ...input, cluster: withClientTls(input.cluster, namesHttps(input)) };
}

/**
 * Whether the default applies. A cluster decides that once, before its first member, and the status
 * records the decision. If the status is lost, the members' ports show it. So an upgrade of the
 * operator never changes a running cluster.
 */
function acceptsTls({ cluster: { spec, status }, observed }: StepInput): boolean {
  const stages = observed.workloads.map(({ tls }) => tls?.client ?? 'plain');
  // Plain members stay plain, even if the status is lost or is older than they are.
  if (stages.length > 0 && stages.every((stage) => stage === 'plain')) return false;
  if (status?.defaultClientTLS !== undefined) return true;
  if (status?.clusterID || spec.bootstrap?.adopt) return false;
  return spec.auth?.enabled === true || stages.includes('both');
}

/**
 * Whether clients get https addresses. The clients of older data do not, because they have no CA,
 * and may read only the address from their Secret.
 */
function namesHttps(input: StepInput): boolean {
  const { clusterID, defaultClientTLS: before } = input.cluster.status ?? {};
  const isReported = before && before === 'Advertised';
  if (clusterID) return isReported === true;
  return hasStartedWith({ ...input, state: stateOf(input) }, 'https', isReported);
}

export const plaintextPasswords: Reporter = (input) => {
  const { cluster, settings, state } = input;
  const isExposed = isClientUnspecified(cluster) && willRequireAuth(cluster);
  if (!isExposed || isBeingTakenOver(state.takeover) || state.takeover === 'GivenBack') return {};
  const set = (client: object) => settings.advice.patch(cluster, { tls: { client } });
  return persistentWarning(input, 'PasswordsInPlaintext', {
    message: 'passwords travel in plaintext, because spec.tls.client is not set',
    remedies: [
      { action: 'To add TLS, with rolling restarts', command: set({ allowPlaintext: true }) },
      { action: 'To keep plaintext', command: set({ enabled: false }) },
    ],
  });
};
