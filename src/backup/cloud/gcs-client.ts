/** Sets up the SDK's client for one bucket: endpoint, credentials and connections. */
import { type Bucket, Storage } from '@google-cloud/storage';
import { type AuthClient, GoogleAuth, JWT, PassThroughClient } from 'google-auth-library';
import type { Environment } from '../../command-support/session/global-flags.ts';
import { agentsFor } from './agents.ts';
import { isRetryable } from './gcs-failure.ts';
import type { GcsSettings } from './gcs-settings.ts';
import { logIn, withAttempts } from './requests.ts';
import { prepareSdkLogins } from './sdk-logins.ts';
import { readCaCertificates } from './settings.ts';

const scopes = ['https://www.googleapis.com/auth/devstorage.read_write'];
/** No request here needs a project. Without one, the SDK asks gcloud and the metadata server. */
const projectId = 'unused';
const loginRemedy =
  'set GOOGLE_APPLICATION_CREDENTIALS; a pod needs a Secret with credentials.json, or a service ' +
  'account with Workload Identity';

export class GcsClient {
  readonly bucket: Bucket;
  readonly auth: GoogleAuth<AuthClient>;

  constructor(bucket: string, settings: GcsSettings, environment: Environment) {
    const ca = readCaCertificates('Cloud Storage', settings);
    const agent = agentsFor(ca, environment);
    const clientOptions = { transporterOptions: { agent } };
    const authClient = givenClient(settings, clientOptions);
    if (authClient === undefined) prepareSdkLogins(ca);
    this.auth = new GoogleAuth({
      projectId,
      scopes,
      clientOptions,
      ...(authClient && { authClient }),
    });
    this.bucket = new Storage({
      projectId,
      authClient: this.auth,
      retryOptions: { autoRetry: false },
      ...(settings.endpoint !== undefined && { apiEndpoint: settings.endpoint }),
      useAuthWithCustomEndpoint: true,
    }).bucket(bucket);
  }

  /**
   * Gets the token before the request, so that a failed login is not reported as an error of the
   * bucket. The SDK caches the token.
   */
  async send<T>(request: () => Promise<T>, stop?: AbortSignal): Promise<T> {
    const attempt = async (): Promise<T> => {
      await logIn('Google Cloud', loginRemedy, () => this.auth.getRequestHeaders());
      return await request();
    };
    return await withAttempts(attempt, isRetryable, stop);
  }
}

/**
 * Returns the login that the settings prescribe. Returns undefined to let the SDK search for
 * credentials, for which the SDK reads `process.env`.
 */
function givenClient({ endpoint, key }: GcsSettings, options: object): AuthClient | undefined {
  // Only an emulator has no TLS, and a token must never be sent in plaintext.
  if (endpoint?.startsWith('http:')) return new PassThroughClient(options);
  if (key === undefined) return undefined;
  const client = new JWT({ ...options, scopes });
  client.fromJSON(key);
  return client;
}
