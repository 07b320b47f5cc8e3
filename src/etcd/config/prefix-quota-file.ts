/** The format of `--prefix-quota-file`, which is that of an EtcdCluster's `spec.quotas`. */
import { type PrefixQuota, quotaModes, quotaProblems } from '../../base/reports/prefix-quotas.ts';
import { decodeText } from '../../base/text/decode-text.ts';
import { quantityComplaint, quantityValue } from '../../base/text/quantity.ts';
import { loadYaml } from './go-yaml.ts';

const example = '{ prefix: /a/, size: 200Mi }';

/** Throws an error that names the first problem. */
export function parsePrefixQuotas(bytes: Uint8Array): PrefixQuota[] {
  // A file is empty for a moment while it is being saved. That must not lift every quota, so an
  // empty file is an error.
  const { quotas } = fieldsOf(parse(decodeText(bytes)) ?? {}, 'the file', ['quotas']);
  if (quotas === undefined) throw new Error('quotas is missing; for none, write "quotas: []"');
  const entries: unknown = quotas || [];
  if (!Array.isArray(entries)) throw new Error(`quotas must be a list, as in [${example}]`);
  const all = entries.map((entry, index) => quotaOf(entry, `quotas[${index}]`));
  const [problem] = quotaProblems(all);
  if (problem === undefined) return all;
  const { at, message } = problem;
  throw new Error(`quotas${at === undefined ? '' : `[${at.index}].${at.field}`} ${message}`);
}

/** Tries JSON first, because the YAML parser would hold up the event loop with a long list. */
function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return parseYaml(text);
  }
}

/** In the failsafe schema every value is text, so a prefix such as 007 stays as it was typed. */
function parseYaml(text: string): unknown {
  const documents = loadYaml().parseAllDocuments(text, { schema: 'failsafe', logLevel: 'error' });
  const [error] = documents.flatMap(({ errors }) => errors);
  if (error !== undefined) throw error;
  const [first, second] = documents.map((one): unknown => one.toJS()).filter(Boolean);
  if (second !== undefined) throw new Error('the file has more than one YAML document');
  return first;
}

function quotaOf(entry: unknown, path: string): PrefixQuota {
  const fields = fieldsOf(entry, path, ['prefix', 'size', 'mode']);
  const { prefix, size } = fields;
  if (typeof prefix !== 'string' || size === undefined) {
    throw new Error(`${path} needs a prefix and a size, as in ${example}`);
  }
  const isScalar = typeof size === 'string' || typeof size === 'number';
  const sizeBytes = isScalar ? quantityValue(String(size)) : undefined;
  if (sizeBytes === undefined) throw new Error(`${path}.size ${quantityComplaint}`);
  const mode = quotaModes.find((one) => one === (fields.mode ?? 'Enforce'));
  if (mode === undefined) throw new Error(`${path}.mode must be ${quotaModes.join(' or ')}`);
  return { prefix, sizeBytes: Math.floor(sizeBytes), mode };
}

function fieldsOf<Name extends string>(value: unknown, path: string, names: readonly Name[]) {
  const known = names.join(', ');
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw new Error(`${path} must be a mapping with ${known}`);
  }
  const other = Object.keys(value).find((name) => !names.includes(name as Name));
  if (other !== undefined) {
    throw new Error(`${path} has the unknown field ${JSON.stringify(other)}; it takes ${known}`);
  }
  return value as Partial<Record<Name, unknown>>;
}
