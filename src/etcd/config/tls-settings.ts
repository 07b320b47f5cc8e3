import { cipherSuites, cipherSuitesProblem, cipherSuitesWarnings } from './cipher-suites.ts';
import { clientCommonNames, type Settings } from './settings.ts';
import { isSecured, type MemberUrl } from './urls.ts';

export type TlsVersion = 'TLSv1.2' | 'TLSv1.3';

/** How one kind of connection (clients' or peers') is secured. Paths are as the user wrote them. */
export type TlsSettings = {
  readonly certFile: string;
  readonly keyFile: string;
  /** The certificate for outgoing connections; empty means the server certificate. */
  readonly clientCertFile: string;
  readonly clientKeyFile: string;
  /** Clients must present a certificate signed by a CA in this file. */
  readonly trustedCaFile: string;
  readonly clientCertAuth: boolean;
  readonly crlFile: string;
  readonly allowedCommonNames: readonly string[];
  readonly allowedHostnames: readonly string[];
  /** The address a peer connects from has to be in its certificate. */
  readonly verifiesClientAddress: boolean;
  /** Whether the certificates are self-signed and so cannot be verified. */
  readonly isSelfSigned: boolean;
  /** OpenSSL's names. */
  readonly cipherSuites: readonly string[];
  readonly minVersion: TlsVersion;
  readonly maxVersion: TlsVersion;
};

export type Security = {
  readonly clients: TlsSettings;
  readonly peers: TlsSettings;
  readonly clientAutoTls: boolean;
  readonly peerAutoTls: boolean;
  readonly selfSignedValidityYears: number;
};

const versions: ReadonlyMap<string, TlsVersion> = new Map([
  ['TLS1.2', 'TLSv1.2'],
  ['TLS1.3', 'TLSv1.3'],
]);

/** Validates the security flags, with etcd's order and messages. */
export function securityProblem(settings: Settings): string | undefined {
  for (const name of ['tls-min-version', 'tls-max-version'] as const) {
    const text = settings.text(name);
    if (text !== '' && !versions.has(text)) {
      return `unexpected TLS version ${JSON.stringify(text)} (must be one of: TLS1.2, TLS1.3)`;
    }
  }
  const min = settings.text('tls-min-version');
  const max = settings.text('tls-max-version');
  if (max !== '' && min > max) return `min version (${min}) is greater than max version (${max})`;
  const chosen = filled(settings.list('cipher-suites'));
  if (chosen.length > 0 && min === 'TLS1.3') {
    return 'cipher suites cannot be configured when only TLS1.3 is enabled';
  }
  return undefined;
}

/** Problems that etcd detects only when it starts to listen. */
export function listenerProblem(settings: Settings): string | undefined {
  const suites = cipherSuitesProblem(filled(settings.list('cipher-suites')));
  if (suites !== undefined) return suites;
  const commonNames = filled(settings.list('peer-cert-allowed-cn'));
  const hostnames = filled(settings.list('peer-cert-allowed-hostname'));
  if (commonNames.length > 0 && hostnames.length > 0) {
    return (
      'AllowedCNs and AllowedHostnames are mutually exclusive ' +
      `(cns=${goList(commonNames)}, hostnames=${goList(hostnames)})`
    );
  }
  const validity = settings.number('self-signed-cert-validity');
  if (validity === 0 && (settings.flag('auto-tls') || settings.flag('peer-auto-tls'))) {
    return 'selfSignedCertValidity is invalid,it should be greater than 0';
  }
  return (
    sharedHttpProblem(settings) ??
    pairProblem(settings, '', 'TLS key/cert (--cert-file, --key-file) must be provided') ??
    pairProblem(settings, 'peer-', 'cannot listen on TLS')
  );
}

export function readSecurity(settings: Settings): Security {
  return {
    clients: {
      ...commonSettings(settings, ''),
      crlFile: settings.text('client-crl-file'),
      allowedCommonNames: filled(settings.list(clientCommonNames.name)),
      allowedHostnames: filled(settings.list('client-cert-allowed-hostname')),
      verifiesClientAddress: false,
    },
    peers: {
      ...commonSettings(settings, 'peer-'),
      crlFile: settings.text('peer-crl-file'),
      allowedCommonNames: filled(settings.list('peer-cert-allowed-cn')),
      allowedHostnames: filled(settings.list('peer-cert-allowed-hostname')),
      verifiesClientAddress: !settings.flag('peer-skip-client-san-verification'),
    },
    clientAutoTls: settings.flag('auto-tls') && !hasPair(settings, ''),
    peerAutoTls: settings.flag('peer-auto-tls') && !hasPair(settings, 'peer-'),
    selfSignedValidityYears: settings.number('self-signed-cert-validity'),
  };
}

/** etcd's warnings for security settings that will have no effect. */
export function securityWarnings(settings: Settings): readonly string[] {
  const advice = [...cipherSuitesWarnings(filled(settings.list('cipher-suites')))];
  if (settings.flag('auto-tls') && hasPair(settings, '')) {
    advice.push('ignoring client auto TLS since certs given');
  }
  if (settings.flag('peer-auto-tls') && hasPair(settings, 'peer-')) {
    advice.push('ignoring peer auto TLS since certs given');
  }
  const plain = settings.urls('listen-client-urls').find((url) => !isSecured(url));
  if (plain !== undefined && hasPair(settings, '')) {
    advice.push(
      `scheme is http or unix while key and cert files are present; ignoring key and cert files for ${plain.text}`,
    );
  }
  if (plain !== undefined && settings.flag('client-cert-auth')) {
    advice.push(
      `scheme is http or unix while --client-cert-auth is enabled; ignoring client cert auth for ${plain.text}`,
    );
  }
  return advice;
}

type Prefix = '' | 'peer-';

function commonSettings(settings: Settings, prefix: Prefix) {
  return {
    certFile: settings.text(`${prefix}cert-file`),
    keyFile: settings.text(`${prefix}key-file`),
    clientCertFile: settings.text(`${prefix}client-cert-file`),
    clientKeyFile: settings.text(`${prefix}client-key-file`),
    trustedCaFile: settings.text(`${prefix}trusted-ca-file`),
    clientCertAuth: settings.flag(`${prefix}client-cert-auth`),
    isSelfSigned: false,
    cipherSuites: cipherSuites(filled(settings.list('cipher-suites'))),
    minVersion: versions.get(settings.text('tls-min-version')) ?? 'TLSv1.2',
    maxVersion: versions.get(settings.text('tls-max-version')) ?? 'TLSv1.3',
  };
}

/** An address cannot be both a client URL and an HTTP-only URL. */
function sharedHttpProblem(settings: Settings): string | undefined {
  const withGrpc = settings.urls('listen-client-urls').map(placeOf);
  const shared = settings
    .urls('listen-client-http-urls')
    .find((url) => withGrpc.includes(placeOf(url)));
  return (
    shared &&
    'cannot bind both --listen-client-urls and --listen-client-http-urls on the same url ' +
      shared.text
  );
}

/** A secured URL needs a certificate and its key. */
function pairProblem(settings: Settings, prefix: Prefix, words: string): string | undefined {
  const lists = prefix === '' ? ['listen-client-urls', 'listen-client-http-urls'] : peerLists;
  const secured = lists.flatMap((list) => settings.urls(list)).find(isSecured);
  const metricsUrl = prefix === '' && settings.urls('listen-metrics-urls').find(isSecured);
  const isAutomatic = settings.flag(`${prefix}auto-tls`);
  if ((secured === undefined && !metricsUrl) || isAutomatic) return undefined;
  const cert = settings.text(`${prefix}cert-file`);
  const key = settings.text(`${prefix}key-file`);
  if (cert === '' && key === '') {
    if (secured === undefined) return `client ${words} for metrics secure url`;
    return prefix === ''
      ? `${words} for client url ${secured.text} with HTTPS scheme`
      : `${words} for ${placeOf(secured)}: KeyFile and CertFile are not presented`;
  }
  if (cert !== '' && key !== '') return undefined;
  return `KeyFile and CertFile must both be present[key: ${key}, cert: ${cert}]`;
}

const peerLists = ['listen-peer-urls'];

/** Host and port, or the socket's file. */
function placeOf({ scheme, text, host, port }: MemberUrl): string {
  return scheme.startsWith('unix') ? text.replace(/^unixs?:/, '') : `${host}:${port}`;
}

function hasPair(settings: Settings, prefix: Prefix): boolean {
  return settings.text(`${prefix}cert-file`) !== '' || settings.text(`${prefix}key-file`) !== '';
}

function filled(list: readonly string[]): readonly string[] {
  return list.filter((text) => text !== '');
}

function goList(list: readonly string[]): string {
  return `[${list.map((text) => JSON.stringify(text)).join(' ')}]`;
}
