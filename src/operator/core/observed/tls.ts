import type { KubernetesObject } from '@kubernetes/client-node';

/** The inputs for planning certificates. */
export type ObservedTls = {
  readonly users?: UserCertificates;
  readonly secrets: readonly ObservedSecret[];
  /**
   * The cluster's cert-manager Certificates. Undefined if cert-manager is not installed, or if the
   * operator has not looked for them.
   */
  readonly managed: readonly KubernetesObject[] | undefined;
  /** The errors of recently failed Secret writes, by name. */
  readonly unwritten?: ReadonlyMap<string, string>;
};

/** The client certificates of declared users that have no password. */
export type UserCertificates = {
  readonly wanted: readonly { readonly secretName: string; readonly userName: string }[];
  /** Why some of these users get no certificate. */
  readonly warnings: readonly string[];
};

export type ObservedSecret = {
  readonly name: string;
  readonly uid?: string | undefined;
  readonly version?: string | undefined;
  readonly isOurs: boolean;
  /** The values, decoded from base64. */
  readonly data: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  /** Why the Secret could not be read; the other fields are then meaningless. */
  readonly refusal: SecretRefusal | undefined;
};

export type SecretRefusal = {
  readonly reason: 'NotPermitted' | 'SecretUnreadable';
  readonly message: string;
};
