import { quantityComplaint, quantityValue } from './quantity.ts';
import type { Schema } from './status-schema.ts';

/** `spec.storageSpec.autoGrow`: volumes that grow with the data. */
export type AutoGrow = {
  readonly enabled: boolean;
  /** The threshold, as a percentage of what the volume can hold. */
  readonly whenUsedAbove: number;
  /** The increase, as a percentage of the current size. */
  readonly step: number;
  /** A Kubernetes quantity. */
  readonly max: string;
};

const standard = { whenUsedAbove: '80%', step: '25%' };
const patterns = { whenUsedAbove: /^[1-9][0-9]?%$/, step: /^([1-9][0-9]?|100)%$/ };

/** Parses the field by the same rules as the schema below. */
export function parseAutoGrow(value: unknown, problems: string[]): AutoGrow | undefined {
  if (value === undefined || value === null) return undefined;
  const at = 'spec.storageSpec.autoGrow';
  const fields = value as Readonly<Record<string, unknown>>;
  const { enabled = true, max } = fields;
  if (typeof enabled !== 'boolean') problems.push(`${at}.enabled must be true or false`);
  const percent = (field: keyof typeof patterns): number => {
    const text = fields[field] ?? standard[field];
    if (typeof text === 'string' && patterns[field].test(text)) return Number.parseInt(text, 10);
    const most = field === 'step' ? '100%' : '99%';
    problems.push(`${at}.${field} must be a percentage from 1% to ${most}`);
    return 0;
  };
  const limit = typeof max === 'string' || typeof max === 'number' ? `${max}` : '';
  if (limit === '') problems.push(`${at}.max must say how large a volume may become`);
  else if ((quantityValue(limit) ?? 0) <= 0) problems.push(`${at}.max ${quantityComplaint(limit)}`);
  return {
    enabled: enabled === true,
    whenUsedAbove: percent('whenUsedAbove'),
    step: percent('step'),
    max: limit,
  };
}

export function autoGrowSchema(): Schema {
  const percentage = (field: keyof typeof patterns, description: string): Schema => ({
    type: 'string',
    pattern: patterns[field].source,
    default: standard[field],
    description,
  });
  return {
    type: 'object',
    required: ['max'],
    description:
      'Grow volumes automatically with the data, if their storage class allows expansion. ' +
      'They never become smaller.',
    properties: {
      enabled: { type: 'boolean', default: true },
      whenUsedAbove: percentage(
        'whenUsedAbove',
        'A volume grows when this share of the quota that fits it is used.',
      ),
      step: percentage('step', 'How much to add, relative to the current size.'),
      max: { type: 'string', maxLength: 32, description: 'No volume grows beyond this size.' },
    },
    'x-kubernetes-validations': [
      {
        rule: "isQuantity(self.max) && quantity(self.max).compareTo(quantity('1')) >= 0",
        message: 'max is not a Kubernetes quantity, such as 100Gi',
      },
    ],
  };
}
