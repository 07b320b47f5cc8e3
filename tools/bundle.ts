/*
 * Writes the programs as the image and the npm package have them: one file for each, and what is
 * imported dynamically apart from it (docs/adr/0007).
 *   node tools/bundle.ts [FOLDER]     default: dist
 */
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build, type Metafile } from 'esbuild';

const folder = process.argv[2] ?? 'dist';

/**
 * Packages left out of the bundle and listed in `dependencies`: native code, and the YAML parser,
 * which is loaded synchronously on demand. Everything else is a bundled devDependency.
 */
const external = ['@node-rs/bcrypt', '@node-rs/crc32', 'lmdb', 'yaml'];

/** Bundled CommonJS code needs a `require` for Node's built-ins, which ES modules lack. */
const banner =
  "import { createRequire as requireOfBundle } from 'node:module';\n" +
  'const require = requireOfBundle(import.meta.url);';

/** Programs and threads. */
const entries = ['start', 'cli', 'embedded', 'embedded-member', 'etcd/snap/trailer-thread'];

const { metafile } = await build({
  entryPoints: entries.map((name) => `src/${name}.ts`),
  entryNames: '[name]',
  outdir: folder,
  bundle: true,
  splitting: true,
  format: 'esm',
  platform: 'node',
  target: 'node22.13',
  legalComments: 'none',
  logLevel: 'warning',
  metafile: true,
  external,
  banner: { js: banner },
});
writeFileSync(join(folder, 'licenses.txt'), licensesOf(metafile));
copyFileSync('src/embedded-api.ts', join(folder, 'embedded.d.ts'));

/**
 * Collects the licences of the bundled packages, which must ship with every copy. Identical texts
 * appear once.
 */
function licensesOf({ inputs }: Metafile): string {
  const packages = new Set<string>();
  for (const path of Object.keys(inputs)) {
    const found = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path);
    if (found !== null) packages.add(found[0]);
  }
  const byTerms = Map.groupBy([...packages].toSorted(), termsOf);
  return Array.from(byTerms, ([terms, paths]) => {
    return `${paths.map(headingOf).join('\n')}\n\n${terms}`;
  }).join('\n');
}

function headingOf(path: string): string {
  const text = readFileSync(join(path, 'package.json'), 'utf8');
  const { name, version, license } = JSON.parse(text) as Readonly<Record<string, string>>;
  return `=== ${name} ${version} (${license})`;
}

function termsOf(path: string): string {
  const file = readdirSync(path).find((entry) => /^licen[cs]e/i.test(entry));
  return file === undefined ? '' : readFileSync(join(path, file), 'utf8');
}
