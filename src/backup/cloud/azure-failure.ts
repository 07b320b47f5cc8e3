/** Classifies the errors of Azure Blob Storage, and adds advice to their messages. */
import type { RestError } from '@azure/storage-blob';
import {
  endpointRemedy,
  isTemporary,
  LoginFailure,
  type Refusal,
  refusalText,
} from './requests.ts';

const role = 'the identity needs the role Storage Blob Data Contributor; a SAS token needs rwdl';
const immutable =
  'backups replace and delete their marker files, so use versioning and soft delete in place of ' +
  'an immutability policy or a legal hold';
const badLogin =
  "check the account's name and key, the SAS token's expiry, and this machine's clock";

const remedies: Readonly<Record<string, string>> = {
  ContainerNotFound: 'create the container first; the URL begins with its name, not the account',
  AuthenticationFailed: badLogin,
  InvalidAuthenticationInfo: "the identity must be in the storage account's tenant",
  KeyBasedAuthenticationNotPermitted: 'the account refuses keys: use an identity',
  AuthorizationPermissionMismatch: role,
  AuthorizationResourceTypeMismatch: "an account's SAS token needs the resource types c and o",
  AuthorizationFailure:
    "check the account's name and key, and that its network rules allow this address",
  AccountRequiresHttps: 'use an https:// endpoint',
  BlobImmutableDueToPolicy: immutable,
  BlobImmutableDueToLegalHold: immutable,
  BlobArchived: 'rehydrate it to the Hot or Cool tier, and keep backups out of the Archive tier',
  SnapshotsPresent: "delete the blob's snapshots first",
};

function refusalOf(error: unknown): Refusal | undefined {
  const { name, response, message } = error as RestError;
  // The SDK also throws with a success status, if it cannot parse the answer. That is not a
  // refusal.
  if (name !== 'RestError' || response === undefined || response.status < 300) return undefined;
  // Take the code from the header, because an answer to HEAD has no body. A gateway's error page
  // has no code at all.
  const code = response.headers.get('x-ms-error-code') ?? '';
  return { status: response.status, code, message: code === '' ? '' : message };
}

export function explain(error: unknown): string | undefined {
  const refusal = refusalOf(error);
  if (refusal === undefined) return undefined;
  const { status, code } = refusal;
  return refusalText('Azure', refusal, remedies[code] ?? endpointRemedy(status, code));
}

export function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return codes.includes(refusalOf(error)?.code ?? '');
}

/** A failed login is not retried, because the SDK has already retried it. */
export function isRetryable(error: unknown): boolean {
  if (error instanceof LoginFailure) return false;
  return hasCode(error, 'Md5Mismatch') || isTemporary(error, refusalOf(error)?.status);
}
