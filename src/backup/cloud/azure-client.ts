/** Sets up the SDK's client for one container: endpoint, credentials and connections. */
import { DefaultAzureCredential, type TokenCredential } from '@azure/identity';
import { ContainerClient, StorageSharedKeyCredential } from '@azure/storage-blob';
import type { Environment } from '../../command-support/session/global-flags.ts';
import { agentsFor } from './agents.ts';
import type { AzureSettings } from './azure-settings.ts';
import { logIn } from './requests.ts';
import { prepareSdkLogins } from './sdk-logins.ts';
import { readCaCertificates } from './settings.ts';

/**
 * The token scope, which is the same in all of Azure's clouds. Left to itself, the SDK would use
 * the scope that the endpoint's challenge names.
 */
const storageScope = 'https://storage.azure.com/.default';
const loginRemedy =
  'set AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN or AZURE_STORAGE_CONNECTION_STRING; a pod ' +
  'with a workload identity needs a service account with azure.workload.identity/client-id';

export function containerClient(
  container: string,
  settings: AzureSettings,
  environment: Environment,
): ContainerClient {
  const { endpoint, login } = settings;
  const url = `${endpoint}/${container}`;
  const ca = readCaCertificates('Azure', settings);
  prepareSdkLogins(login.kind === 'identity' ? ca : undefined);
  const agent = agentsFor(ca, environment)(new URL(url));
  const options = { agent, retryOptions: { maxTries: 1 } };
  switch (login.kind) {
    case 'key': {
      const credential = new StorageSharedKeyCredential(login.account, login.key);
      return new ContainerClient(url, credential, options);
    }
    case 'sas':
      return new ContainerClient(`${url}?${login.token}`, undefined, options);
    case 'identity':
      return new ContainerClient(url, identityOf(environment), options);
  }
}

/**
 * The SDK reads its `AZURE_` variables from `process.env`, not from `environment`, so only the
 * authority is looked up here.
 */
function identityOf(environment: Environment): TokenCredential {
  // The SDK would otherwise ask Azure's public cloud to confirm the configured authority, even when
  // it runs in a private cloud.
  const disableInstanceDiscovery = Boolean(environment['AZURE_AUTHORITY_HOST']);
  const chain = new DefaultAzureCredential({ disableInstanceDiscovery });
  return {
    getToken: (_scopes, options) =>
      logIn('Azure', loginRemedy, () => chain.getToken(storageScope, options)),
  };
}
