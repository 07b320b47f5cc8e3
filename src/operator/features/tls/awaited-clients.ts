import { reportedClients } from '../../core/reported-clients.ts';
import type { PlanInput } from '../../core/step.ts';

/**
 * The CAs of the connected clients' certificates, or why they are not all known. A handshake does
 * not show which CAs a client trusts, so the client's own certificate is the only sign that it has
 * reloaded its Secret.
 */
export function clientAuthorities(input: PlanInput): {
  readonly known?: readonly string[];
  readonly doubt?: string;
} {
  const { summaries, unknown } = reportedClients(input);
  if (unknown.length > 0 || summaries.length === 0) {
    return { doubt: `there is no report of clients from ${unknown.join(', ') || 'any member'}` };
  }
  const secured = summaries.flatMap(({ groups }) => groups.filter(({ usesTls }) => usesTls));
  if (secured.some(({ certificate }) => certificate === undefined)) {
    return { doubt: 'clients without a certificate do not show which CA they trust' };
  }
  return { known: secured.flatMap(({ certificate }) => certificate?.authority ?? []) };
}
