import type { Flag, FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { Environment } from '../../command-support/session/global-flags.ts';
import type { CloudLocation } from './object-service.ts';
import { type CaSettings, endpointUrl, firstNonBlank, textFlag } from './settings.ts';

export type AzureLogin =
  | { readonly kind: 'key'; readonly account: string; readonly key: string }
  | { readonly kind: 'sas'; readonly token: string }
  /** Entra ID: a service principal, a workload's or a machine's identity, or `az login`. */
  | { readonly kind: 'identity' };

export type AzureSettings = CaSettings & {
  /** The URL of the account's Blob service, without a slash at its end. */
  readonly endpoint: string;
  readonly login: AzureLogin;
};

export const azureFlags: readonly Flag[] = [
  { name: 'azure-account', type: 'text', about: 'Name of the Azure storage account' },
  {
    name: 'azure-endpoint',
    type: 'text',
    about: "URL of the account's Blob service, if it is not in Azure's public cloud",
  },
  { name: 'azure-cacert', type: 'text', about: 'Extra CA certificates for verifying Azure' },
];

const connectionVariable = 'AZURE_STORAGE_CONNECTION_STRING';

/**
 * Flags take precedence over a connection string, which takes precedence over the other variables.
 */
export function readAzureSettings(
  location: CloudLocation,
  flags: FlagValues,
  environment: Environment,
): AzureSettings {
  checkLocation(location);
  const connection = connectionOf(firstNonBlank(environment[connectionVariable]));
  const flagged = textFlag(flags, 'azure-account');
  const named = connection.get('accountname');
  const account = firstNonBlank(flagged, named, environment['AZURE_STORAGE_ACCOUNT']);
  if (account !== undefined && !/^[a-z\d]{3,24}$/.test(account)) {
    throw badArguments("an Azure storage account's name is 3 to 24 lower-case letters and digits");
  }
  if (named !== undefined && named !== account) {
    throw badArguments(`${connectionVariable} is for the account ${named}, not ${account}`);
  }
  const suffix = connection.get('endpointsuffix') ?? 'core.windows.net';
  const endpoint = endpointUrl(
    'Azure',
    firstNonBlank(textFlag(flags, 'azure-endpoint'), connection.get('blobendpoint')) ??
      `https://${required(account)}.blob.${suffix}`,
  );
  if (endpoint.search !== '') {
    throw badArguments('the Azure endpoint takes no query: set AZURE_STORAGE_SAS_TOKEN');
  }
  const login =
    connection.size > 0
      ? loginOf(account, connection.get('accountkey'), connection.get('sharedaccesssignature'))
      : loginOf(account, environment['AZURE_STORAGE_KEY'], environment['AZURE_STORAGE_SAS_TOKEN']);
  if (login.kind === 'identity' && endpoint.protocol === 'http:') {
    throw badArguments(
      "an identity's token is sent only to an https:// endpoint: set AZURE_STORAGE_KEY",
    );
  }
  return {
    endpoint: endpoint.origin + endpoint.pathname.replace(/\/+$/, ''),
    login,
    caFile: textFlag(flags, 'azure-cacert'),
    caText: firstNonBlank(environment['ETCD_TS_AZURE_CA']),
  };
}

function checkLocation({ bucket, prefix }: CloudLocation): void {
  if (!/^(?=.{3,63}$)[a-z\d]+(?:-[a-z\d]+)*$/.test(bucket)) {
    const rule = '3 to 63 lower-case letters, digits and single hyphens';
    throw badArguments(`${bucket} is not the name of an Azure container: ${rule}`);
  }
  // Azure would rewrite such a name, and a listing would then not find the blob.
  if (/\\|\.\//.test(prefix)) {
    throw badArguments(`${prefix}: on Azure a prefix has no backslash, and no dot before a slash`);
  }
}

function required(account: string | undefined): string {
  if (account !== undefined) return account;
  throw badArguments('give the storage account as --azure-account or AZURE_STORAGE_ACCOUNT');
}

function loginOf(account: string | undefined, keyText?: string, sasText?: string): AzureLogin {
  const [key, token] = [firstNonBlank(keyText), firstNonBlank(sasText)?.replace(/^\?/, '')];
  if (key !== undefined) {
    if (/^[A-Za-z\d+/]+={0,2}$/.test(key)) return { kind: 'key', account: required(account), key };
    throw badArguments('the Azure account key is not base64: copy it from "Access keys"');
  }
  if (token === undefined) return { kind: 'identity' };
  if (/^(?:[^?]*&)?sig=/.test(token) && !token.includes('://')) return { kind: 'sas', token };
  throw badArguments('the Azure SAS token must be the query alone, such as sv=…&sig=…');
}

/** The fields of a connection string, with their names in lower case. */
function connectionOf(text: string | undefined): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  if (text === undefined) return fields;
  for (const field of text.split(';')) {
    const [, name, value] = /^\s*(\w+)=(.+?)\s*$/.exec(field) ?? [];
    if (name !== undefined && value !== undefined) fields.set(name.toLowerCase(), value);
  }
  if (fields.has('accountkey') || fields.has('sharedaccesssignature')) return fields;
  throw badArguments(`${connectionVariable} has neither AccountKey nor SharedAccessSignature`);
}
