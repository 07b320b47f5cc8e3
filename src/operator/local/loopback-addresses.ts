import type { MemberPlan } from '../core/member-plan.ts';
import type { MemberAddresses } from '../core/step.ts';

export function loopbackUrls(basePort: number, ordinal: number) {
  const port = basePort + 10 * ordinal;
  return { clientUrl: `http://127.0.0.1:${port}`, peerUrl: `http://127.0.0.1:${port + 1}` };
}

/** Assigns loopback ports by ordinal: 2379 and 2380 by default, then ten higher per member. */
export function loopbackAddresses(basePort: number): MemberAddresses {
  return {
    of: (_cluster, _memberName, ordinal) => loopbackUrls(basePort, ordinal),
    clientEndpoint: () => `http://127.0.0.1:${basePort}`,
  };
}

/** The addresses of an existing or planned member. */
export type MemberUrls = Pick<MemberPlan, 'name' | 'clientUrl' | 'peerUrl'> & {
  /** If undefined, no port uses TLS. */
  readonly tls?: object | undefined;
};

/** With TLS, probes have a port of their own. As in a pod, it is plain and exposes no keys. */
export function probesOf({ clientUrl, tls }: MemberUrls): string {
  if (tls === undefined) return clientUrl;
  return `http://127.0.0.1:${Number(/\d+$/.exec(clientUrl)?.[0]) + 2}`;
}
