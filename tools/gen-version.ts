/**
 * Copies the versions in package.json, ours and that of Node.js, to the files that cannot read it.
 * `npm run gen`.
 */
import { readFileSync, writeFileSync } from 'node:fs';

const { version, devDependencies } = JSON.parse(readFileSync('package.json', 'utf8')) as {
  readonly version: string;
  readonly devDependencies: { readonly node: string };
};

const chart = 'charts/etcd-operator';
const rendered = /(?<=chart: etcd-operator-|io\/version: "v|\/etcd-ts:v)[^"\n]+/g;
const copies: readonly (readonly [path: string, place: RegExp, value: string])[] = [
  ['src/version.ts', /(?<=etcdTsVersion = ')[^']+/g, version],
  ['package-lock.json', /(?<="name": "etcd-ts",\s+"version": ")[^"]+/g, version],
  [`${chart}/Chart.yaml`, /(?<=^version: |^appVersion: v).+/gm, version],
  [`${chart}/testdata/defaults.yaml`, rendered, version],
  [`${chart}/testdata/namespaced.yaml`, rendered, version],
  ['examples/production.yaml', /(?<=^ {2}version: v).+/gm, version],
  ['Dockerfile', /(?<=library\/node:)[\d.]+/g, devDependencies.node],
];

for (const [path, place, value] of copies) {
  const text = readFileSync(path, 'utf8');
  if (text.search(place) === -1) throw new Error(`${path} has no version at ${place}`);
  const fresh = text.replaceAll(place, value);
  // A newer lock file makes `make` install every package again.
  if (fresh !== text) writeFileSync(path, fresh);
}
