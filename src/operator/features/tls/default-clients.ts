/** Client TLS for a cluster that begins with passwords, and whose manifest says nothing about it. */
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
 * A cluster decides once, before its first member, and the status records that. If the status is
 * lost, the members show it. So no upgrade of the operator changes a cluster that runs.
 */
function acceptsTls({ cluster: { spec, status }, observed }: StepInput): boolean {
  const stages = observed.workloads.map(({ tls }) => tls?.client ?? 'plain');
  // Plain members stay plain, also if the status is lost or is older than they are.
  if (stages.length > 0 && stages.every((stage) => stage === 'plain')) return false;
  if (status?.defaultClientTLS !== undefined) return true;
  if (status?.clusterID || spec.bootstrap?.adopt) return false;
  return spec.auth?.enabled === true || stages.includes('both');
}

/** The clients of older data have no CA, and may read only the address from their Secret. */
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
