import { isAddress } from '../../base/x509/ip-bytes.ts';
import { isGiven } from './backup-destination.ts';
import { durationMs } from './duration.ts';

/**
 * `spec.tls`: which of the members' two surfaces are secured, and where their certificates come
 * from. A surface that is left out stays plain. The community's short form (`provider`,
 * `providerCfg`) means both surfaces.
 */
export type TlsSpec = {
  /** Of the cluster's services; undefined: the operator knows it from its own surroundings. */
  readonly clusterDomain: string | undefined;
  readonly peer: SurfaceSpec | undefined;
  readonly client: SurfaceSpec | undefined;
};

export type TlsSurface = 'peer' | 'client';

export type SurfaceSpec = {
  readonly source: CertificateSource;
  /** Whoever connects must show a certificate; between members always. */
  readonly clientCertAuth: boolean;
  readonly commonName: string | undefined;
  /** Names and addresses besides those of pods and services. */
  readonly extraNames: readonly string[];
  readonly durationMs: number;
  /** A certificate that has no more than this left is replaced. */
  readonly renewBeforeMs: number;
};

export type CertificateSource =
  /** An authority of the operator's own, or the one in the Secret that is named. */
  | { readonly kind: 'auto'; readonly authoritySecret: string | undefined }
  /** The user's certificate, key and authorities. */
  | { readonly kind: 'secret'; readonly name: string }
  | { readonly kind: 'cert-manager'; readonly issuer: IssuerRef };

export type IssuerRef = { readonly name: string; readonly kind: string; readonly group: string };

export const certificateBounds = Object.freeze({
  durationDefault: '90d',
  /** Shorter ones would expire while kubelet still carries the next one to the members. */
  durationMinMs: 600_000,
  extraNamesMax: 32,
  commonNameLengthMax: 64,
});

export const certManagerGroup = 'cert-manager.io';
/** The second is the community's earlier word for the first. */
export const certManagerProviders: readonly string[] = [certManagerGroup, 'cert-manager'];

/** `problems`: nothing can be made of it. `doubts`: something can; a new manifest is refused. */
type Findings = { readonly problems: string[]; readonly doubts: string[] };
type Fields = Readonly<Record<string, unknown>>;

/** undefined: everything is plain. */
export function parseTls(value: unknown, findings: Findings): TlsSpec | undefined {
  if (value === undefined || value === null) return undefined;
  const at = 'spec.tls';
  const known = ['clusterDomain', 'peer', 'client', 'provider', 'providerCfg'];
  const tls = fieldsAt(value, at, known, findings);
  const isShort = isGiven(tls['provider']) || isGiven(tls['providerCfg']);
  const isRich = isGiven(tls['peer']) || isGiven(tls['client']);
  if (isShort && isRich) findings.doubts.push(`${at}: peer and client exclude provider`);
  const clusterDomain = textAt(tls, 'clusterDomain', at, findings);
  if (isRich) {
    const surface = (name: TlsSurface): SurfaceSpec | undefined =>
      isGiven(tls[name]) ? parseSurface(tls[name], name, findings) : undefined;
    return { clusterDomain, peer: surface('peer'), client: surface('client') };
  }
  const meant = surfaceOfShortForm(tls, findings);
  return {
    clusterDomain,
    peer: parseSurface(meant, 'peer', findings),
    client: parseSurface(meant, 'client', findings),
  };
}

/** The short form in the words of the long one. */
function surfaceOfShortForm(tls: Fields, findings: Findings): Fields {
  const at = 'spec.tls.providerCfg';
  const forms = fieldsAt(tls['providerCfg'], at, ['autoCfg', 'certManagerCfg'], findings);
  const shared = ['commonName', 'validityDuration'];
  const auto = fieldsAt(forms['autoCfg'], `${at}.autoCfg`, shared, findings);
  const issuerFields = [...shared, 'issuerKind', 'issuerName'];
  const manager = fieldsAt(forms['certManagerCfg'], `${at}.certManagerCfg`, issuerFields, findings);
  const { provider } = tls;
  if (!certManagerProviders.includes(String(provider))) {
    const { commonName, validityDuration: duration } = auto;
    return { provider, commonName, auto: { duration } };
  }
  const { commonName, validityDuration: duration, issuerKind: kind, issuerName: name } = manager;
  return { provider, commonName, certManager: { duration, issuerRef: { kind, name } } };
}

function parseSurface(value: unknown, surface: TlsSurface, findings: Findings): SurfaceSpec {
  const at = `spec.tls.${surface}`;
  const known = ['provider', 'clientCertAuth', 'commonName', 'extraNames'];
  const fields = fieldsAt(value, at, [...known, 'auto', 'secret', 'certManager'], findings);
  const provider = textAt(fields, 'provider', at, findings) ?? 'auto';
  const lifetime = ['duration', 'renewBefore'];
  const auto = fieldsAt(fields['auto'], `${at}.auto`, [...lifetime, 'authoritySecret'], findings);
  const managerAt = `${at}.certManager`;
  const manager = fieldsAt(fields['certManager'], managerAt, [...lifetime, 'issuerRef'], findings);
  const secret = fieldsAt(fields['secret'], `${at}.secret`, ['name'], findings);
  const isManaged = certManagerProviders.includes(provider);
  const auth = fields['clientCertAuth'] ?? surface === 'peer';
  if (typeof auth !== 'boolean') findings.doubts.push(`${at}.clientCertAuth must be true or false`);
  if (surface === 'peer' && auth === false) {
    findings.doubts.push(`${at}.clientCertAuth: members always ask each other for a certificate`);
  }
  return {
    source: sourceOf(),
    clientCertAuth: surface === 'peer' || auth === true,
    commonName: commonNameAt(fields, at, findings),
    extraNames: extraNamesAt(fields['extraNames'], at, findings),
    ...lifetimeAt(isManaged ? manager : auto, isManaged ? managerAt : `${at}.auto`, findings),
  };

  function sourceOf(): CertificateSource {
    if (provider === 'auto') {
      const authoritySecret = textAt(auto, 'authoritySecret', `${at}.auto`, findings);
      return { kind: 'auto', authoritySecret };
    }
    if (provider === 'secret') {
      return { kind: 'secret', name: requiredAt(secret, 'name', `${at}.secret`, findings) };
    }
    if (!isManaged) {
      findings.problems.push(`${at}.provider must be auto, secret or ${certManagerGroup}`);
    }
    const refAt = `${managerAt}.issuerRef`;
    const ref = fieldsAt(manager['issuerRef'], refAt, ['name', 'kind', 'group'], findings);
    const issuer = {
      name: requiredAt(ref, 'name', refAt, findings),
      kind: textAt(ref, 'kind', refAt, findings) ?? 'Issuer',
      group: textAt(ref, 'group', refAt, findings) ?? certManagerGroup,
    };
    return { kind: 'cert-manager', issuer };
  }
}

function lifetimeAt(
  fields: Fields,
  at: string,
  findings: Findings,
): Pick<SurfaceSpec, 'durationMs' | 'renewBeforeMs'> {
  const standard = durationMs(certificateBounds.durationDefault) ?? 0;
  const read = (field: string): number | undefined => {
    const text = textAt(fields, field, at, findings);
    const ms = text === undefined ? undefined : durationMs(text);
    if (text !== undefined && ms === undefined) {
      findings.doubts.push(
        `${at}.${field} ${JSON.stringify(text)} is no time such as 90d or 2160h`,
      );
    }
    return ms;
  };
  const wanted = read('duration') ?? standard;
  if (wanted < certificateBounds.durationMinMs) {
    findings.doubts.push(`${at}.duration must be 10m or more`);
  }
  const duration = Math.max(wanted, certificateBounds.durationMinMs);
  const renewBefore = read('renewBefore') ?? duration / 3;
  const isShorter = renewBefore < duration;
  if (!isShorter) findings.doubts.push(`${at}.renewBefore must be less than duration`);
  return { durationMs: duration, renewBeforeMs: isShorter ? renewBefore : duration / 3 };
}

function commonNameAt(fields: Fields, at: string, findings: Findings): string | undefined {
  const name = textAt(fields, 'commonName', at, findings);
  if ((name?.length ?? 0) <= certificateBounds.commonNameLengthMax) return name;
  findings.doubts.push(`${at}.commonName is longer than certificates allow`);
  return undefined;
}

export const extraNamePattern = /^(\*\.)?[A-Za-z0-9_]([-A-Za-z0-9_.]*[A-Za-z0-9_])?$/;

function extraNamesAt(value: unknown, at: string, findings: Findings): readonly string[] {
  if (!isGiven(value)) return [];
  if (!Array.isArray(value)) {
    findings.doubts.push(`${at}.extraNames must be a list of names and addresses`);
    return [];
  }
  const isName = (name: unknown): name is string =>
    typeof name === 'string' && (isAddress(name) || extraNamePattern.test(name));
  for (const name of value.filter((one) => !isName(one))) {
    findings.doubts.push(`${at}.extraNames: ${JSON.stringify(name)} is no name and no address`);
  }
  return value.filter(isName);
}

/** A map, or nothing at all where none was given. */
function fieldsAt(
  value: unknown,
  at: string,
  known: readonly string[],
  { problems, doubts }: Findings,
): Fields {
  if (!isGiven(value)) return {};
  if (typeof value !== 'object' || Array.isArray(value)) {
    problems.push(`${at} must be a map`);
    return {};
  }
  for (const key of Object.keys(value as Fields)) {
    if (!known.includes(key)) doubts.push(`${at}.${key} is not a field`);
  }
  return value as Fields;
}

function textAt(fields: Fields, field: string, at: string, findings: Findings): string | undefined {
  const value = fields[field];
  if (!isGiven(value) || value === '') return undefined;
  if (typeof value === 'string') return value;
  findings.problems.push(`${at}.${field} must be a string`);
  return undefined;
}

function requiredAt(fields: Fields, field: string, at: string, findings: Findings): string {
  const text = textAt(fields, field, at, findings);
  if (text === undefined) findings.problems.push(`${at}.${field} is needed`);
  return text ?? '';
}
