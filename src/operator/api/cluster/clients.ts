/** The connected clients that a change would cut off. */
import { list, openEnum, type Parsed, reported, text, time } from '../schema.ts';

/** The reasons why a client is at risk, the most urgent first. */
export const clientRisks = [
  'Plaintext',
  'TLS',
  'NoCertificate',
  'NoCredentials',
  'UnknownUser',
  'OldAuthority',
  'CertificateRevoked',
  'CertificateExpired',
  'CertificateExpiring',
  'CertificateSuperseded',
  'PlaintextLogin',
] as const;

export const CLIENTS_LISTED_MAX = 16;

const clientAtRisk = reported('', {
  reason: openEnum('Its risk.', clientRisks),
  user: text('The name of its login, or else of its certificate.').optional(),
  address: text('Its IP address, as members see it.'),
  expires: time('When its certificate expires.').optional(),
});

export type ClientAtRisk = Parsed<typeof clientAtRisk>;

export const clientsFields = {
  spec: {},
  status: {
    clientsAtRisk: list(
      `Up to ${CLIENTS_LISTED_MAX} connected clients that will be cut off, or log in over plaintext.`,
      clientAtRisk,
    ).optional(),
  },
};
