/** Classifies the errors of Google Cloud Storage, and adds advice to their messages. */
import {
  endpointRemedy,
  isTemporary,
  LoginFailure,
  type Refusal,
  refusalText,
} from './requests.ts';

type Answered = Error & {
  readonly response?: { readonly status: number; readonly data?: unknown };
};
type ErrorBody = {
  readonly error?: {
    readonly message?: string;
    readonly errors?: readonly { readonly reason?: string }[];
  };
};

const remedies: Readonly<Record<string, string>> = {
  '401': "check the key, and this machine's clock",
  '403 forbidden': 'the account needs the role roles/storage.objectUser on the bucket',
  '403 insufficientPermissions':
    "the node's access scopes forbid it: use Workload Identity or a service account's key",
  '403 retentionPolicyNotMet':
    'backups replace and delete their marker files, so a bucket with a retention policy needs ' +
    'Object Versioning',
  // A missing object is not reported as an error, so this 404 is about the bucket or the server.
  '404': 'check that the bucket exists, and the endpoint if you set one',
  '410': 'the upload session has ended: run the command again',
};

function refusalOf(error: unknown): Refusal | undefined {
  const { response, message } = error as Answered;
  if (response === undefined || response.status < 300) return undefined;
  const said = bodyOf(response.data ?? message)?.error;
  const code = said?.errors?.[0]?.reason ?? '';
  return { status: response.status, code, message: `${said?.message ?? ''}` };
}

/**
 * The SDK leaves the body of a failed download unparsed in the message. That body may also be plain
 * text or an HTML page.
 */
function bodyOf(data: unknown): ErrorBody | undefined {
  if (typeof data !== 'string') return data as ErrorBody | undefined;
  try {
    return JSON.parse(data) as ErrorBody;
  } catch {
    return data.startsWith('<') ? undefined : { error: { message: data.slice(0, 500) } };
  }
}

export function explain(error: unknown): string | undefined {
  const refusal = refusalOf(error);
  if (refusal === undefined) return undefined;
  const { status, code } = refusal;
  const remedy = remedies[`${status} ${code || 'forbidden'}`] ?? remedies[status];
  return refusalText('Cloud Storage', refusal, remedy ?? endpointRemedy(status, code));
}

export function statusOf(error: unknown): number | undefined {
  return refusalOf(error)?.status;
}

export function isRetryable(error: unknown): boolean {
  const cause = error instanceof LoginFailure ? error.cause : error;
  return isTemporary(cause, statusOf(cause));
}
