import type { X509Certificate } from 'node:crypto';
import type { usageIds } from '../../../base/x509/verify.ts';
import type { Cause } from '../../api/conditions.ts';
import type { Reason } from '../../api/reasons.ts';
import {
  isKeyFor,
  isSelfSigned,
  isTrusted,
  type TlsSecret,
  verificationError,
} from '../../resources/certificate-text.ts';
import { tlsFiles } from '../../resources/tls-names.ts';

export type LeafRequirements = {
  /** The hosts that the certificate must cover: a name to test, and its form for messages. */
  readonly hosts: readonly (readonly [probe: string, name: string])[];
  readonly usages: readonly (keyof typeof usageIds)[];
};

/** Returns why an externally issued certificate is unusable, or undefined if it is usable. */
export function leafProblem(
  secret: TlsSecret,
  needs: LeafRequirements,
  nowMs: number,
): Cause | undefined {
  const problem = pairProblem(secret, nowMs);
  if (problem !== undefined) return problem;
  const tell = teller(secret);
  if (secret.bundle.length === 0) {
    return tell('SecretIncomplete', `${tlsFiles.caBundle} contains no CA certificate`);
  }
  const verdict = (demands = {}) => verificationError(secret.chain, secret.bundle, demands);
  const untrusted = verdict({ nowMs });
  if (untrusted !== undefined) {
    const what = `it is not signed by a CA in ${tlsFiles.caBundle} (${untrusted})`;
    return tell('UnknownAuthority', what);
  }
  const lacking = needs.usages.filter((usage) => verdict({ usage }) !== undefined).join(' and ');
  if (lacking) return tell('WrongUsage', `its extended key usage lacks ${lacking} authentication`);
  const missing = needs.hosts.filter(([host]) => verdict({ host }) !== undefined);
  if (missing.length === 0) return undefined;
  return tell('NamesMissing', `it is not valid for ${missing.map(([, text]) => text).join(', ')}`);
}

/** Checks that a CA can sign: it must be a CA certificate and its key must be present. */
export function caProblem(secret: TlsSecret, nowMs: number): Cause | undefined {
  const { found, pair, own, chain, bundle } = secret;
  const tell = teller(secret);
  if (found?.refusal === undefined && pair.certificate !== '' && pair.key === '') {
    return tell('NoAuthority', `a CA without ${tlsFiles.key} cannot sign`);
  }
  const problem = pairProblem(secret, nowMs);
  if (problem !== undefined) return problem;
  if (own?.ca !== true) return tell('NoAuthority', 'its certificate is not a CA');
  if (isSelfSigned(own) || isTrusted(chain, bundle)) return undefined;
  return tell('NoAuthority', `${tlsFiles.caBundle} lacks the issuer of this CA`);
}

function pairProblem(secret: TlsSecret, nowMs: number): Cause | undefined {
  const { found, pair, own } = secret;
  const { certificate, key } = tlsFiles;
  const tell = teller(secret);
  if (found === undefined) return tell('SecretMissing', 'there is no such Secret');
  if (found.refusal !== undefined) return tell(found.refusal.reason, found.refusal.message);
  const missing = [certificate, key].filter((file) => (found.data[file] ?? '') === '');
  if (missing.length > 0) return tell('SecretIncomplete', `${missing.join(' and ')} missing`);
  if (own === undefined) {
    return tell('SecretIncomplete', `${certificate} does not contain valid PEM certificates`);
  }
  if (!isKeyFor(pair)) return tell('KeyMismatch', `${key} is not the key of ${certificate}`);
  if (nowMs >= own.validToDate.getTime()) return tell('Expired', `it expired on ${own.validTo}`);
  if (nowMs >= own.validFromDate.getTime()) return undefined;
  return tell('NotYetValid', `it is valid from ${own.validFrom}`);
}

/** The warning comes in the last sixth of a certificate's life, by default at most this early. */
export const warningMsMax = 30 * 86_400_000;

/** Warns of a certificate that the operator cannot renew itself. */
export function expiryWarning(
  secret: TlsSecret,
  nowMs: number,
  withinMs = warningMsMax,
): Cause | undefined {
  const { own } = secret;
  if (own === undefined || nowMs < overdueMs(own, withinMs)) return undefined;
  return teller(secret)('Expiring', `it expires on ${own.validTo}, and has not been renewed`);
}

/**
 * When the last sixth of the certificate's life begins, but at most `withinMs` before its end. An
 * issuer may give a shorter life than was asked for.
 */
export function overdueMs(
  { validFromDate, validToDate }: Pick<X509Certificate, 'validFromDate' | 'validToDate'>,
  withinMs: number,
) {
  const endMs = validToDate.getTime();
  return endMs - Math.min((endMs - validFromDate.getTime()) / 6, withinMs);
}

function teller({ name }: TlsSecret): (reason: Reason, what: string) => Cause {
  return (reason, what) => ({ reason, message: `Secret ${name}: ${what}` });
}
