/** What a member tells the operator about its clients. */

/**
 * The operator, its backups, the kubectl plugin and etcdctl in a member's pod send this user agent.
 * So does `replica follow`, in its calls to the replica. These clients pick up new addresses and
 * certificates by themselves, so members leave them out of the summary.
 */
export const ownUserAgent = 'etcd-ts-tools';
/** The environment variable that sets the user agent of `etcd-ts ctl`. */
export const userAgentVariable = 'ETCDTS_USER_AGENT';

/** These keep a summary below the 64 KiB that the operator accepts from a member. */
export const summaryBounds = Object.freeze({ groupsMax: 48, addressesMax: 8, nameLengthMax: 64 });

export type ClientCertificate = {
  readonly commonName: string;
  /** The ID of the CA through which the member trusted it. */
  readonly authority: string;
  readonly notBeforeSeconds: number;
  readonly notAfterSeconds: number;
};

/**
 * The parts of a certificate that a member needs to treat it as a login. The common name may be
 * empty.
 */
export type UserCertificate = Pick<ClientCertificate, 'commonName' | 'notBeforeSeconds'>;

/** The clients that connect in the same way, with the same credentials. */
export type ClientGroup = {
  readonly usesTls: boolean;
  /** Whether they have sent a password or a token, valid or not. */
  readonly hasLogin: boolean;
  /** The user name of that login, if known. The client chose this text. */
  readonly user: string;
  /** Absent if the port does not ask for certificates. */
  readonly certificate?: ClientCertificate | undefined;
  /** Whether they have no login, and no user has their certificate's name. */
  readonly lacksUser?: boolean | undefined;
  /** The first few hosts, without ports. */
  readonly addresses: readonly string[];
};

/** If there are too many groups, the summary still has one of each kind; see `ConnectedClients`. */
export type ClientSummary = { readonly groups: readonly ClientGroup[] };
