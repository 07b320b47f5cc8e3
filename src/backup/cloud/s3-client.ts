/** Sets up the SDK's client: endpoint, checksums and retries. */
import { S3Client } from '@aws-sdk/client-s3';
import type { Environment } from '../../command-support/session/global-flags.ts';
import { attemptsMax } from './requests.ts';
import { hasCode, isRetryable } from './s3-failure.ts';
import type { S3Settings } from './s3-settings.ts';
import { S3Transport } from './s3-transport.ts';
import { withDefaultCas } from './sdk-logins.ts';
import { readCaCertificates } from './settings.ts';

/** The SDK takes omitted settings from its own variables and files. */
export function s3Client(settings: S3Settings, environment: Environment): S3Client {
  const { endpoint, region, isPathStyle, sendsSdkChecksums } = settings;
  const isSet = (name: string): boolean => (environment[name] ?? '') !== '';
  const client = new S3Client({
    ...(endpoint !== undefined && { endpoint }),
    ...(region !== undefined && { region }),
    maxAttempts: Number.parseInt(environment['AWS_MAX_ATTEMPTS'] ?? '', 10) || attemptsMax,
    // Compatible servers may not support the newer checksums.
    requestChecksumCalculation: sendsSdkChecksums ? 'WHEN_SUPPORTED' : 'WHEN_REQUIRED',
    ...(!isSet('AWS_RESPONSE_CHECKSUM_VALIDATION') && {
      responseChecksumValidation: 'WHEN_REQUIRED',
    }),
    forcePathStyle: isPathStyle,
    // Omit `Expect: 100-continue`. The body is sent without waiting anyway, and some proxies refuse
    // the header.
    expectContinueHeader: false,
    requestHandler: new S3Transport(trustOf(settings), environment),
  });
  // This runs within each of the SDK's attempts. Setting `$retryable` makes the SDK try again.
  client.middlewareStack.add(
    (next, { commandName }) =>
      async (request) => {
        const answer = await next(request).catch((error: Error) => {
          throw isRetryable(error) ? Object.assign(error, { $retryable: {} }) : error;
        });
        const isCompletion = commandName === 'CompleteMultipartUploadCommand';
        if (!isCompletion || 'ETag' in answer.output || 'Key' in answer.output) return answer;
        // S3 sends 200 before it knows the outcome, and the SDK misses some errors that follow.
        const error = new Error('the S3 server answers 200 without completing the upload');
        throw Object.assign(error, { $retryable: {} });
      },
    { step: 'finalizeRequest', priority: 'low' },
  );
  if (settings.encryption.ServerSideEncryption) repeatEncryption(client, settings.encryption);
  return client;
}

/**
 * A CA file replaces the public CAs, as in Amazon's own tools. A Secret's `ca.crt` is trusted in
 * addition to them.
 */
function trustOf(settings: S3Settings): string | undefined {
  const ca = readCaCertificates('S3', settings);
  return ca && settings.caFile === undefined ? withDefaultCas(ca).join('\n') : ca;
}

/**
 * AWS refuses the encryption headers on the later requests of a multipart upload. MinIO denies
 * those same requests if a policy demands the headers. So the headers are added only after a
 * request has been denied.
 */
function repeatEncryption(client: S3Client, encryption: S3Settings['encryption']): void {
  const { ServerSideEncryption: kind, SSEKMSKeyId: keyId } = encryption;
  const added = {
    'x-amz-server-side-encryption': kind,
    ...(keyId !== undefined && { 'x-amz-server-side-encryption-aws-kms-key-id': keyId }),
  };
  const later = ['UploadPartCommand', 'CompleteMultipartUploadCommand'];
  let isDemanded = false;
  client.middlewareStack.add(
    (next, { commandName = '' }) =>
      async (call) => {
        if (!later.includes(commandName)) return await next(call);
        const withHeaders = () => {
          Object.assign((call.request as { readonly headers: object }).headers, added);
          return next(call);
        };
        if (isDemanded) return await withHeaders();
        return await next(call).catch(async (error: unknown) => {
          if (!hasCode(error, 'AccessDenied')) throw error;
          const answer = await withHeaders().catch(() => Promise.reject(error as Error));
          isDemanded = true;
          return answer;
        });
      },
    { step: 'build' },
  );
}
