/** Classifies the errors of S3, and adds advice to their messages. */
import { S3ServiceException } from '@aws-sdk/client-s3';
import { endpointRemedy, wrongServerHint } from './requests.ts';

export function explain(error: unknown): string | undefined {
  // This error of the SDK has no code. If its wording changes, only the remedy is lost.
  if ((error as Error).message === 'Region is missing')
    return 'no region is set (give --s3-region or AWS_REGION; in a manifest, s3.region)';
  const status = statusOf(error);
  const remedy = endpointRemedy(status, '');
  // If the endpoint is not an S3 server, the SDK fails to parse its page, and throws an error of
  // another class.
  if (!(error instanceof S3ServiceException)) {
    if (status === 200) return `the S3 server's answer cannot be parsed (${wrongServerHint})`;
    return remedy && `the S3 server answers ${status} (${remedy})`;
  }
  // An answer without a body has no error code, and the SDK invents a name for it.
  const said = [error.name, error.message].filter((one) => !/^(Unknown(Error)?|\d*)$/.test(one));
  const region = error.$response?.headers['x-amz-bucket-region'];
  const isElsewhere = region !== undefined && [301, 400].includes(status);
  const hint = isElsewhere ? [`(the bucket is in ${region}: --s3-region=${region})`] : [];
  const hasNoCode = said.every((one) => one === 'NotFound');
  if (remedy !== undefined && hasNoCode && !isElsewhere) hint.push(`(${remedy})`);
  return `the S3 server answers ${[status, ...said, ...hint].join(' ')}`;
}

/** Whether another attempt may succeed, beyond the cases that the SDK knows. */
export function isRetryable(error: unknown): boolean {
  const concurrent = ['ConditionalRequestConflict', 'OperationAborted'];
  const damagedInTransit = ['BadDigest', 'IncompleteBody', 'XAmzContentSHA256Mismatch'];
  // If an error has the status 200, the SDK could not parse the answer.
  return [200, 408].includes(statusOf(error)) || hasCode(error, ...concurrent, ...damagedInTransit);
}

/** Whether the server lacks support for some header. Its answer does not say which. */
export function isUnsupportedHeader(error: unknown): boolean {
  return statusOf(error) === 501 || hasCode(error, 'NotImplemented');
}

export function mayRefuseChecksum(error: unknown): boolean {
  const codes = ['InvalidDigest', 'InvalidRequest', 'InvalidArgument'];
  return isUnsupportedHeader(error) || hasCode(error, ...codes);
}

export function isNotFound(error: unknown): boolean {
  return hasCode(error, 'NoSuchKey', 'NotFound');
}

/** Whether the request surely had no effect: the server refused its only attempt. */
export function wasRefused(error: unknown): boolean {
  const isFirst = error instanceof S3ServiceException && error.$metadata.attempts === 1;
  return isFirst && statusOf(error) >= 400 && statusOf(error) < 500;
}

export function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return error instanceof S3ServiceException && codes.includes(error.name);
}

export function statusOf(error: unknown): number {
  return (error as Partial<S3ServiceException> | undefined)?.$metadata?.httpStatusCode ?? 0;
}
