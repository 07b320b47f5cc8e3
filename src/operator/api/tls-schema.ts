import { durationPattern } from './duration.ts';
import type { Schema } from './status-schema.ts';
import { certificateBounds, certManagerProviders } from './tls-spec.ts';

/** The schema of `spec.tls`; the parser (tls-spec.ts) applies the same rules. */
export function tlsSchema(): Schema {
  const validityDuration = duration('How long a certificate is valid.');
  return {
    type: 'object',
    description:
      'TLS between members (peer) and with clients (client). May be switched on and off while the ' +
      'cluster runs. Empty: both, with certificates of the operator’s own.',
    properties: {
      clusterDomain: {
        type: 'string',
        maxLength: 253,
        description:
          'Domain of the services, such as cluster.local. Default: the operator finds it.',
      },
      peer: surfaceSchema('peer'),
      client: surfaceSchema('client'),
      provider: {
        type: 'string',
        enum: ['auto', ...certManagerProviders],
        description: 'For both surfaces at once, instead of peer and client.',
      },
      providerCfg: object({
        autoCfg: object({ commonName, validityDuration }),
        certManagerCfg: object({
          commonName,
          validityDuration,
          issuerKind: name,
          issuerName: name,
        }),
      }),
    },
    'x-kubernetes-validations': [
      rule(
        '!(has(self.peer) || has(self.client)) || !(has(self.provider) || has(self.providerCfg))',
        'peer and client exclude provider',
      ),
      rule(
        `!has(self.provider) || !self.provider.startsWith('cert-manager') || ` +
          '(has(self.providerCfg) && has(self.providerCfg.certManagerCfg) && ' +
          'has(self.providerCfg.certManagerCfg.issuerName))',
        'provider cert-manager needs providerCfg.certManagerCfg.issuerName',
      ),
    ],
  };
}

function surfaceSchema(surface: 'peer' | 'client'): Schema {
  const lifetime = {
    duration: duration(`Certificate lifetime. Default: ${certificateBounds.durationDefault}.`),
    renewBefore: duration('Renew this long before expiry. Default: a third of the duration.'),
  };
  const isPeer = surface === 'peer';
  return {
    type: 'object',
    properties: {
      provider: {
        type: 'string',
        enum: ['auto', 'secret', ...certManagerProviders],
        default: 'auto',
        description:
          'auto: an authority of the operator’s own. secret: your certificate. cert-manager.io: ' +
          'Certificate objects.',
      },
      clientCertAuth: {
        type: 'boolean',
        ...(isPeer && { enum: [true] }),
        default: isPeer,
        description: isPeer
          ? 'Members always ask each other for a certificate.'
          : 'Clients must show a certificate. Theirs is in Secret NAME-client-tls.',
      },
      commonName,
      extraNames: {
        type: 'array',
        maxItems: certificateBounds.extraNamesMax,
        items: { type: 'string', maxLength: 253 },
        'x-kubernetes-list-type': 'atomic',
        description: 'Names and addresses besides those of pods and services.',
      },
      auto: object({
        ...lifetime,
        authoritySecret: {
          ...name,
          description: 'A Secret with your authority (tls.crt, tls.key) that signs instead.',
        },
      }),
      secret: {
        ...object({ name }),
        required: ['name'],
        description: 'A Secret with tls.crt, tls.key and ca.crt.',
      },
      certManager: {
        ...object({
          ...lifetime,
          issuerRef: { ...object({ name, kind: name, group: name }), required: ['name'] },
        }),
        required: ['issuerRef'],
      },
    },
    'x-kubernetes-validations': [
      rule("self.provider != 'secret' || has(self.secret)", 'provider secret needs secret.name'),
      rule(
        "!self.provider.startsWith('cert-manager') || has(self.certManager)",
        'provider cert-manager.io needs certManager.issuerRef.name',
      ),
    ],
  };
}

const name: Schema = { type: 'string', minLength: 1, maxLength: 253 };
const commonName: Schema = { type: 'string', maxLength: certificateBounds.commonNameLengthMax };

function duration(description: string): Schema {
  return {
    type: 'string',
    maxLength: 32,
    pattern: durationPattern.source,
    description: `${description} Such as 90d or 2160h.`,
  };
}

export function object(properties: Record<string, Schema>): Schema {
  return { type: 'object', properties };
}

export function rule(expression: string, message: string): Schema {
  return { rule: expression, message };
}
