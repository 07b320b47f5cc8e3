/** Checks the manifests and chart values that a page shows against their schemas. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Ajv } from 'ajv';
import { parseAllDocuments } from 'yaml';
import { resources } from '../../../src/operator/api/crd.ts';
import { apiVersion } from '../../../src/operator/api/etcd-cluster.ts';
import type { Resource } from '../../../src/operator/api/resource.ts';
import { isMap, unknownFields } from '../../../src/operator/api/unknown-fields.ts';
import { textsOf, validate } from '../../../src/operator/api/validate.ts';
import { repositoryRoot } from '../processes/peers.ts';

type Shown = Readonly<Record<string, unknown>>;

/**
 * The keys that mark a part of another project's object: a Pod, Argo CD's settings, or the values
 * of a chart that brings an etcd.
 */
const foreignKeys = ['containers', 'resource.customizations', 'etcd'];

const valuesSchema = JSON.parse(
  readFileSync(join(repositoryRoot, 'charts/etcd-operator/values.schema.json'), 'utf8'),
) as { readonly properties: Shown };
const ajv = new Ajv({ strict: false });
const areValues = ajv.compile(valuesSchema);

/** The page's YAML blocks, and the bodies of its `kubectl patch` commands for our resources. */
export function shownManifests(page: string): readonly string[] {
  return [
    ...(page.match(/(?<=^ *```ya?ml\n)[\s\S]*?(?=^ *```)/gm) ?? []),
    ...(page.match(/(?<=\n\n) {4}(?:spec|apiVersion):.*\n(?: {4}.*\n)*/g) ?? []),
    ...(page.match(/(?<=kubectl patch etcd.* -p ')[^']*/g) ?? []),
  ];
}

export function manifestProblems(yaml: string): readonly string[] {
  return Array.from(parseAllDocuments(yaml)).flatMap((document) => {
    if (document.errors.length > 0) return document.errors.map(({ message }) => message);
    const shown: unknown = document.toJS();
    if (!isMap(shown)) return ['a manifest must be a map'];
    return 'kind' in shown ? objectProblems(shown) : excerptProblems(shown);
  });
}

function objectProblems(object: Shown): readonly string[] {
  const resource = resources.find(({ kind }) => kind === object['kind']);
  const isOurs = object['apiVersion'] === apiVersion;
  if (resource === undefined) return isOurs ? [`${String(object['kind'])} is not a kind`] : [];
  return [
    ...(isOurs ? [] : [`apiVersion must be ${apiVersion}`]),
    ...unknownFields(object, '', ['apiVersion', 'kind', 'metadata', 'spec']),
    ...specProblems(resource, object['spec']),
  ];
}

/** An excerpt is chart values or a part of some resource's spec, which may lack required fields. */
function excerptProblems(excerpt: Shown): readonly string[] {
  if (foreignKeys.some((key) => key in excerpt)) return [];
  const { spec = excerpt } = excerpt;
  const bySpec = resources.map((resource) =>
    specProblems(resource, spec).filter((text) => !/^spec\.\w+ is required$/.test(text)),
  );
  const isOfChart = Object.keys(excerpt).every((key) => key in valuesSchema.properties);
  const byChart = isOfChart ? [areValues(excerpt) ? [] : [ajv.errorsText(areValues.errors)]] : [];
  // The closest schema is one that knows the outermost fields.
  const strangers = (problems: readonly string[]): number =>
    problems.filter((text) => /^spec\.\w+ is not a field/.test(text)).length;
  const [closest = []] = [...byChart, ...bySpec].toSorted(
    (a, b) => strangers(a) - strangers(b) || a.length - b.length,
  );
  return closest;
}

function specProblems({ spec: schema }: Resource, spec: unknown): readonly string[] {
  return textsOf(validate(schema, spec ?? {}, 'spec').findings, 'problem', 'doubt');
}
