import {
  blankable,
  checked,
  choice,
  flag,
  name,
  object,
  omitUndefined,
  type Parsed,
  secretRef,
  text,
  withRules,
} from '../schema.ts';

/** Where backups are stored. Backups, schedules and restores share this type. */
export type BackupDestination = {
  readonly place: CloudBucket | { readonly kind: 'pvc'; readonly claimName: string };
  /** The path within the bucket or volume: empty, or with a trailing slash and no leading one. */
  readonly prefix: string;
};

export type CloudBucket = { readonly secretName?: string | undefined } & (
  | ({ readonly kind: 's3' } & Parsed<typeof s3>)
  | ({ readonly kind: 'azure' } & Parsed<typeof azure>)
  | ({ readonly kind: 'gcs' } & Parsed<typeof gcs>)
);

const providers = ['s3', 'azure', 'gcs', 'pvc'] as const;

function endpoint(description: string) {
  return text(description, {
    maxLength: 512,
    pattern: '^https?://[^/]',
    expected: 'a URL that begins with https:// or http://',
  }).optional();
}

function proxy(cloud: string) {
  return object(`The HTTP proxy on the way to ${cloud}. Members are reached without it.`, {
    url: text('Becomes HTTP(S)_PROXY.', {
      maxLength: 512,
      pattern: '^http://[^/]',
      expected: 'a URL that begins with http://',
    }),
    noProxy: blankable(text('Added to NO_PROXY.', { maxLength: 2_048 })),
  }).optional();
}

const serverSideEncryption = withRules(
  object("Ask the server to encrypt what is written. Default: the bucket's own setting.", {
    algorithm: choice('The value of x-amz-server-side-encryption.', [
      'AES256',
      'aws:kms',
      'aws:kms:dsse',
    ]),
    kmsKeyID: text('ID, alias or ARN of the KMS key. Default: the key that AWS manages.', {
      minLength: 1,
      maxLength: 2_048,
    }).optional(),
  }),
  {
    rule: '!has(self.kmsKeyID) || self.algorithm != "AES256"',
    message: 'kmsKeyID needs the algorithm aws:kms or aws:kms:dsse',
    holds: ({ kmsKeyID, algorithm }) => kmsKeyID === undefined || algorithm !== 'AES256',
  },
);

const s3 = object('A bucket of S3 or of a compatible server.', {
  bucket: text('Name of the bucket.', {
    maxLength: 255,
    pattern: /^[A-Za-z0-9][A-Za-z0-9._-]{1,253}$/,
    expected: 'the name of a bucket',
  }),
  region: blankable(
    text("Default: that of the pod's environment, or us-east-1 with an endpoint.", {
      maxLength: 64,
    }),
  ),
  endpoint: endpoint('URL of an S3-compatible server. Default: AWS.'),
  forcePathStyle: flag(
    'Put the bucket in the URL path. Default: true with an endpoint.',
  ).optional(),
  serverSideEncryption: serverSideEncryption.optional(),
  proxy: proxy('S3'),
});

const azure = object('A container of Azure Blob Storage.', {
  account: text('Name of the storage account.', {
    maxLength: 24,
    pattern: /^[a-z0-9]{3,24}$/,
    expected: '3 to 24 lower-case letters and digits',
  }),
  container: text('Name of the container.', {
    maxLength: 63,
    pattern: /^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$/,
    expected: '3 to 63 lower-case letters, digits and inner hyphens',
  }),
  endpoint: endpoint(
    "URL of the account's Blob service, which gets the identity's token. Default: " +
      'https://ACCOUNT.blob.core.windows.net.',
  ),
  proxy: proxy('Azure'),
});

const gcs = object('A bucket of Google Cloud Storage.', {
  bucket: text('Name of the bucket.', {
    maxLength: 222,
    pattern: /^[a-z0-9][a-z0-9._-]{1,220}[a-z0-9]$/,
    expected: 'the name of a bucket, in lower case',
  }),
  endpoint: endpoint(
    "URL of the service, which gets the identity's token. Default: https://storage.googleapis.com.",
  ),
  proxy: proxy('Google'),
});

/**
 * Matches any part of a path except `.` and `..`. The pattern is awkward because the API server's
 * regular expressions have no lookahead.
 */
const pathPart = '(([.]{0,2}[^/.]|[.]{3})[^/]*)?';
const prefixPattern = new RegExp(`^${pathPart}(/${pathPart})*$`);

const destination = checked(
  object('', {
    provider: choice('Default: the one that is given.', providers).optional(),
    prefix: text('A folder below the bucket or the volume. Each cluster should have its own.', {
      maxLength: 512,
    })
      .meta({ pattern: prefixPattern.source })
      .optional(),
    secretRef: secretRef(
      'A Secret with the keys. s3: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. azure: ' +
        'AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN. gcs: credentials.json. It may have ca.crt ' +
        'for a private CA. Default: the pod’s or the node’s identity.',
    ).optional(),
    s3: s3.optional(),
    azure: azure.optional(),
    gcs: gcs.optional(),
    pvc: object('A PersistentVolumeClaim in the same namespace.', {
      claimName: name('Name of the claim.'),
    }).optional(),
  }),
  {
    rules: [
      {
        rule: `${providers.map((one) => `(has(self.${one}) ? 1 : 0)`).join(' + ')} == 1`,
        message: 'give one of s3, azure, gcs or pvc',
        holds: (self) => providers.filter((one) => self[one]).length === 1,
      },
      {
        rule: [
          '!has(self.provider)',
          ...providers.map((one) => `self.provider == "${one}" && has(self.${one})`),
        ].join(' || '),
        message: 'provider must match the destination',
        holds: (self) => !self.provider || self[self.provider] !== undefined,
      },
    ],
    review({ prefix = '' }, { problem }) {
      if (!prefixPattern.test(prefix)) problem('.prefix must not have . or .. as a part');
    },
  },
);

export function backupDestination(description: string) {
  return destination.describe(description).transform((written): BackupDestination => {
    const prefix = (written.prefix ?? '').replace(/^\/+|\/+$/g, '');
    return { place: placeOf(written), prefix: prefix === '' ? '' : `${prefix}/` };
  });
}

function placeOf(written: Parsed<typeof destination>): BackupDestination['place'] {
  const { pvc, azure, gcs, s3 = { bucket: '' }, secretRef } = written;
  if (pvc) return { kind: 'pvc', ...pvc };
  const secret = omitUndefined({ secretName: secretRef?.name });
  if (azure) return { kind: 'azure', ...azure, ...secret };
  if (gcs) return { kind: 'gcs', ...gcs, ...secret };
  const { serverSideEncryption, proxy, ...bucket } = s3;
  return { kind: 's3', ...bucket, ...secret, ...omitUndefined({ serverSideEncryption, proxy }) };
}
