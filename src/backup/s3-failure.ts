/** Turns S3 errors into one line that names the affected location. */
import { S3ServiceException } from '@aws-sdk/client-s3';

export class S3Failure extends Error {
  override readonly name = 'S3Failure';

  constructor(location: string, cause: unknown) {
    super(`${location}: ${wordsOf(cause)}`);
  }
}

function wordsOf(error: unknown): string {
  if (error instanceof S3Failure) return error.message;
  if (error instanceof S3ServiceException) {
    const status = error.$metadata.httpStatusCode ?? 0;
    const words = error.message === '' || error.message === 'UnknownError' ? '' : error.message;
    return `the S3 server answers ${[status, error.name, words].filter(Boolean).join(' ')}`;
  }
  // The error for several failed addresses may have no message of its own.
  const { code, message, errors } = error as NodeJS.ErrnoException & { errors?: readonly Error[] };
  const words = message || errors?.map((one) => one.message).join(', ') || code;
  return words ?? 'the S3 server cannot be reached';
}

/** Whether the object already exists or is being written concurrently. */
export function isRefusal(error: unknown): boolean {
  return [409, 412].includes(statusOf(error));
}

/** Whether the server lacks support for conditional writes. */
export function isUnknownToServer(error: unknown): boolean {
  return statusOf(error) === 501;
}

export function isWithoutFile(error: unknown): boolean {
  return error instanceof S3ServiceException && ['NoSuchKey', 'NotFound'].includes(error.name);
}

function statusOf(error: unknown): number {
  return error instanceof S3ServiceException ? (error.$metadata.httpStatusCode ?? 0) : 0;
}
