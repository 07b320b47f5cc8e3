import { quantityComplaint, quantityValue } from '../../../base/text/quantity.ts';
import { nameAdvice, nameLengthMax, namePattern } from '../name-rules.ts';
import { metadataFields } from '../pod-fields.ts';
import { checked, choice, flag, object, reported, text, texts, unquoted } from '../schema.ts';

function percentage(description: string, pattern: RegExp, most: string, standard: string) {
  return text(description, { pattern, expected: `a percentage from 1% to ${most}` })
    .prefault(standard)
    .transform((written) => Number.parseInt(written, 10));
}

const autoGrow = checked(
  object(
    'Grow volumes automatically with the data, if their storage class allows expansion. ' +
      'They never become smaller.',
    {
      enabled: flag('Whether volumes grow.').default(true),
      whenUsedAbove: percentage(
        'A volume grows when this share of the quota that fits it is used, or when it is nearly full.',
        /^[1-9][0-9]?%$/,
        '99%',
        '80%',
      ),
      step: percentage(
        'How much to add, relative to the current size.',
        /^([1-9][0-9]?|100)%$/,
        '100%',
        '25%',
      ),
      max: unquoted(text('No volume grows beyond this size.', { maxLength: 32 })),
    },
  ),
  {
    rules: [
      {
        rule: "isQuantity(self.max) && quantity(self.max).compareTo(quantity('1')) >= 0",
        message: 'max is not a Kubernetes quantity, such as 100Gi',
      },
    ],
    review({ max }, { problem }) {
      if ((quantityValue(max) ?? 0) < 1) problem(`.max ${quantityComplaint}`);
    },
  },
);

const policies = ['Retain', 'Delete'] as const;

const retentionPolicy = object('What happens to volumes that are no longer needed.', {
  whenDeleted: choice('Volumes when the EtcdCluster is deleted.', policies).default('Retain'),
  whenScaled: choice('The volume of a member that was removed.', policies).default('Delete'),
});

const storageSpec = checked(
  object('The volume of each member.', {
    medium: choice("'' for a volume claim, Memory for a tmpfs that is lost with its pod.", [
      '',
      'Memory',
    ]).default(''),
    accessModes: choice('The access mode of the claims.', [
      'ReadWriteOnce',
      'ReadWriteOncePod',
    ]).default('ReadWriteOnce'),
    storageClassName: text(
      "Default: the cluster's default class. '' asks for volumes without a class. " +
        'Naming another class moves the members to new volumes, one at a time.',
      { maxLength: 253 },
    ).optional(),
    volumeAttributesClassName: text(
      'Sets IOPS and the like. A change modifies the volumes in place. Needs Kubernetes 1.34.',
      {
        minLength: 1,
        maxLength: nameLengthMax,
        pattern: namePattern,
        expected: `a valid name: ${nameAdvice}`,
      },
    ).exactOptional(),
    volumeSizeRequest: unquoted(
      text(
        'May grow: the claims are expanded in place, if their storage class can. A smaller one ' +
          'moves the members to new volumes, unless autoGrow is on.',
        { maxLength: 32 },
      ),
    ).default('8Gi'),
    ...metadataFields(' to the claims'),
    autoGrow: autoGrow.exactOptional(),
    retentionPolicy: retentionPolicy.prefault(retentionPolicy.parse({})),
  }),
  {
    rules: [
      { rule: 'self.medium == oldSelf.medium', message: 'medium cannot change' },
      { rule: 'self.accessModes == oldSelf.accessModes', message: 'accessModes cannot change' },
      {
        rule:
          'isQuantity(self.volumeSizeRequest) && quantity(self.volumeSizeRequest)' +
          ".compareTo(quantity(self.medium == 'Memory' ? '0' : '1')) >= 0",
        message: `volumeSizeRequest ${quantityComplaint}`,
      },
    ],
    review({ medium, volumeSizeRequest: size }, { problem }) {
      // A tmpfs of size zero is unlimited; a volume smaller than a byte is a typo.
      const isValid = (quantityValue(size) ?? -1) >= (medium === 'Memory' ? 0 : 1);
      if (!isValid) problem(`.volumeSizeRequest ${quantityComplaint}`);
    },
  },
);

export const storageFields = {
  // This default is spelt out in full, because the API server validates it before it applies the
  // defaults of nested fields.
  spec: { storageSpec: storageSpec.prefault(storageSpec.parse({}) as object) },
  status: {
    storage: reported('The move to new volumes after a change of storageSpec.', {
      storageClassName: text('The class that the spec last named.').optional(),
      volumeSizeRequest: text('The size that the spec last named.'),
      otherClass: texts('UIDs of the volumes that are to be left for their class.'),
      tooLarge: texts('UIDs of the volumes that are to be left for their size.'),
      moving: text('UID of the volume whose member is being replaced.').optional(),
    }).optional(),
  },
};
