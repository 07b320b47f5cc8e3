/*
 * Writes the programs as the image and the npm package have them: one file for each, and what is
 * imported dynamically apart from it (docs/adr/0007-run-the-sources.md).
 *   node tools/bundle.ts [FOLDER]     default: dist
 */
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { build, type Metafile, type Plugin } from 'esbuild';
import { licensesText, packageBill } from './bill-of-materials.ts';

const folder = process.argv[2] ?? 'dist';

/**
 * Packages left out of the bundle and listed in `dependencies`: native code, and the YAML parser,
 * which is loaded synchronously on demand. Everything else is a bundled devDependency.
 */
const external = ['@node-rs/bcrypt', '@node-rs/crc32', 'lmdb', 'yaml'];

/** Azure's SDK would load these for listings in Arrow's format and a login in a browser. */
const neverLoaded = ['apache-arrow', 'open'];

/** Bundled CommonJS code needs a `require` for Node's built-ins, which ES modules lack. */
const banner =
  "import { createRequire as requireOfBundle } from 'node:module';\n" +
  'const require = requireOfBundle(import.meta.url);';

/** Programs and threads. */
const entries = ['start', 'cli', 'embedded/embedded-member', 'etcd/storage/snap/trailer-thread'];

/**
 * Loads some of Node's modules at their first use instead of at their import. They are slow to
 * load, and a restart needs none of them for its first answer.
 */
const lazyBuiltins: Plugin = {
  name: 'lazy-builtins',
  setup(bundler) {
    const filter = /^node:(crypto|zlib|child_process|dns\/promises|util)$/;
    bundler.onResolve({ filter }, ({ path, importer, kind }) => {
      const isOurs = importer.startsWith(resolve('src'));
      return isOurs && kind === 'import-statement' ? { path, namespace: 'lazy' } : undefined;
    });
    bundler.onLoad({ filter, namespace: 'lazy' }, ({ path }) => {
      const names = Object.keys(process.getBuiltinModule(path) ?? {});
      const contents = `for (const name of ${JSON.stringify(names)}) {
        const get = () => process.getBuiltinModule('${path}')[name];
        Object.defineProperty(exports, name, { get, enumerable: true });
      }`;
      return { contents };
    });
  },
};

/**
 * Leaves out the parts of Fastify that a member never loads: schema compilers and injected
 * requests. They are half of the code that the first HTTP request has to parse on the event loop.
 */
const leanFastify: Plugin = {
  name: 'lean-fastify',
  setup(bundler) {
    const filter = /^(@fastify\/(ajv|fast-json-stringify)-compiler|light-my-request)$/;
    bundler.onResolve({ filter }, ({ path }) => ({ path, external: true }));
  },
};

/** Points the command line at the server's own bundle. */
const serverApart: Plugin = {
  name: 'server-apart',
  setup(bundler) {
    const filter = /^\.\/etcd\/main\.ts$/;
    bundler.onResolve({ filter }, () => ({ path: './server.js', external: true }));
  },
};

async function bundle(entryPoints: Record<string, string>, plugins: Plugin[]): Promise<Metafile> {
  const { metafile } = await build({
    entryPoints,
    outdir: folder,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node22.13',
    legalComments: 'none',
    logLevel: 'warning',
    metafile: true,
    external: [...external, ...neverLoaded],
    plugins,
    banner: { js: banner },
  });
  restoreNamedExports(metafile);
  return metafile;
}

/**
 * With splitting, esbuild gives a dynamically imported CommonJS module only its default export,
 * whereas Node.js also has the named ones. Google's SDK loads its proxy agent that way.
 */
function restoreNamedExports({ inputs, outputs }: Metafile): void {
  const named = '.then((loaded) => ({ ...loaded.default, ...loaded }))';
  for (const [importer, { imports }] of Object.entries(outputs)) {
    const lazy = imports.filter(({ kind }) => kind === 'dynamic-import').map(({ path }) => path);
    for (const path of new Set(lazy)) {
      if (inputs[outputs[path]?.entryPoint ?? '']?.format !== 'cjs') continue;
      const [code, call] = [readFileSync(importer, 'utf8'), `import("./${basename(path)}")`];
      if (!code.includes(call)) throw new Error(`${importer} lacks ${call}`);
      writeFileSync(importer, code.replaceAll(call, call + named));
    }
  }
}

const programs = Object.fromEntries(entries.map((name) => [basename(name), `src/${name}.ts`]));
// Code shared with the other programs would split the server into two dozen files.
const bundles = [
  await bundle(programs, [serverApart]),
  await bundle({ server: 'src/etcd/main.ts' }, [lazyBuiltins, leanFastify]),
  await bundle({ 'read-thread': 'src/etcd/member/read-thread.ts' }, [lazyBuiltins]),
];
for (const path of bundles.flatMap(({ outputs }) => Object.keys(outputs))) keepToAscii(path);
const bill = packageBill('.', bundles.flatMap(packagesOf));
writeFileSync(join(folder, 'bom.cdx.json'), JSON.stringify(bill, null, 1));
writeFileSync(join(folder, 'licenses.txt'), licensesText(bill));
await bundleLibrary('esm', 'js', 'd.ts');
await bundleLibrary('cjs', 'cjs', 'd.cts');

/**
 * Writes what a program imports or requires: Jest loads only CommonJS. It has only our own code, in
 * syntax that lets an old Node.js get as far as the message about its version.
 */
async function bundleLibrary(format: 'esm' | 'cjs', code: string, types: string): Promise<void> {
  await build({
    entryPoints: ['src/embedded/embedded.ts'],
    outfile: join(folder, `embedded.${code}`),
    bundle: true,
    format,
    platform: 'node',
    target: 'node14',
    logLevel: 'warning',
    ...(format === 'cjs' && {
      define: { 'import.meta.url': 'urlOfBundle' },
      banner: {
        js: "'use strict';\nconst urlOfBundle = require('url').pathToFileURL(__filename).href;",
      },
    }),
  });
  copyFileSync('src/embedded/api.ts', join(folder, `embedded.${types}`));
}

/**
 * Escapes what esbuild leaves in comments and regular expressions. V8 keeps a file's source, and
 * one character beyond Latin-1 makes it take two bytes for each.
 */
function keepToAscii(path: string): void {
  const escaped = (char: string): string =>
    `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`;
  writeFileSync(path, readFileSync(path, 'utf8').replaceAll(/[\u0080-\uffff]/g, escaped));
}

/** The folders of the packages that esbuild read. */
function packagesOf({ inputs }: Metafile): string[] {
  return Object.keys(inputs).flatMap((path) => {
    return /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? [];
  });
}
