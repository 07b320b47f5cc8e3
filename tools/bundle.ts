/*
 * Writes the programs as the image and the npm package have them: one file for each, and what is
 * imported dynamically apart from it (docs/adr/0007-run-the-sources.md).
 *   node tools/bundle.ts [FOLDER]     default: dist
 */
import { hash } from 'node:crypto';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { type BuildOptions, build, type Metafile, type Plugin } from 'esbuild';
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
  "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);";

/** Sources below `src`, by the names of their files in the bundle. */
type Entries = Readonly<Record<string, string>>;

/** Programs whose start is most of their time. Each is one file, which `cached-program.ts` runs. */
const shortPrograms: Entries = {
  ctl: 'ctl/ctl',
  status: 'ctl/status/status',
  top: 'ctl/top/top',
  db: 'etcd/db/db',
  etcdutl: 'etcdutl',
};

/** Shared code would split the server into two dozen files. */
const server: Entries = { server: 'etcd/main' };

/** These share their packages, such as the clouds' SDKs. */
const otherPrograms: Entries = {
  backup: 'backup/backup',
  replica: 'replica/replica',
  kubectl: 'kubectl/plugin',
  operator: 'operator/main',
  up: 'operator/local/up',
  down: 'operator/local/down',
};

/** Points the command line at the programs' own files. The short ones must have been written. */
const programsApart: Plugin = {
  name: 'programs-apart',
  setup(bundler) {
    const importOf = (source: string): RegExp => new RegExp(`^\\./${source}\\.ts$`);
    for (const [name, source] of Object.entries({ ...server, ...otherPrograms, cli: 'cli' })) {
      const path = `./${name}.js`;
      bundler.onResolve({ filter: importOf(source) }, () => ({ path, external: true }));
    }
    for (const [path, source] of Object.entries(shortPrograms)) {
      bundler.onResolve({ filter: importOf(source) }, () => ({ path, namespace: 'short' }));
    }
    bundler.onLoad({ filter: /./, namespace: 'short' }, ({ path }) => {
      const content = hash('sha256', readFileSync(join(folder, `${path}.cjs`))).slice(0, 32);
      const run = `run${path.replace(/^./, (first) => first.toUpperCase())}`;
      const contents = `import { loadProgram } from './cached-program.ts';
        const folder = process.getBuiltinModule('node:module').getCompileCacheDir();
        const { exports, saveCache } = loadProgram(
          new URL('./${path}.cjs', import.meta.url).href,
          folder && folder + '/${path}-${content}',
        );
        process.once('exit', saveCache);
        export const { ${run} } = exports;`;
      return { contents, resolveDir: resolve('src') };
    });
  },
};

/**
 * Loads some of Node's modules at their first use instead of at their import. They are slow to
 * load, and neither a restart nor a short command needs them for its first answer.
 */
const lazyBuiltins: Plugin = {
  name: 'lazy-builtins',
  setup(bundler) {
    const filter = /^(node:(crypto|zlib|child_process|dns\/promises|util|https?)|zlib)$/;
    bundler.onResolve({ filter }, ({ path, importer, kind }) => {
      const isOurs = importer.startsWith(resolve('src')) && kind === 'import-statement';
      return isOurs || isOfGrpc(importer) ? { path, namespace: 'lazy' } : undefined;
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

/** grpc-js asks whether each address is IPv6, and Node's pattern for that compiles for 5 ms. */
const quickAddressCheck: Plugin = {
  name: 'quick-address-check',
  setup(bundler) {
    const filter = /^net$/;
    bundler.onResolve({ filter }, ({ path, importer }) =>
      isOfGrpc(importer) ? { path, namespace: 'quick' } : undefined,
    );
    bundler.onLoad({ filter, namespace: 'quick' }, () => ({
      contents: `const net = process.getBuiltinModule('node:net');
        const isIPv6 = (text) => String(text).includes(':') && net.isIPv6(text);
        module.exports = Object.create(net, { isIPv6: { value: isIPv6 } });`,
    }));
  },
};

function isOfGrpc(path: string): boolean {
  return path.includes('/@grpc/grpc-js/');
}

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

async function bundle(entries: Entries, options: BuildOptions): Promise<Metafile> {
  const { metafile } = await build({
    entryPoints: Object.entries(entries).map(([out, source]) => ({ in: `src/${source}.ts`, out })),
    outdir: folder,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node22.13',
    legalComments: 'none',
    logLevel: 'warning',
    external: [...external, ...neverLoaded],
    banner: { js: banner },
    ...options,
    metafile: true,
  });
  restoreNamedExports(metafile);
  for (const path of Object.keys(metafile.outputs)) keepToAscii(path);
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

const plugins = [lazyBuiltins, quickAddressCheck];
const bundles = await Promise.all([
  bundle(server, { plugins: [lazyBuiltins, leanFastify] }),
  bundle({ ...otherPrograms, 'embedded-member': 'embedded/embedded-member' }, { plugins }),
  bundle({ 'read-thread': 'etcd/member/read-thread' }, { plugins }),
  bundle({ 'trailer-thread': 'etcd/storage/snap/trailer-thread' }, { plugins }),
  bundle(shortPrograms, {
    plugins,
    splitting: false,
    format: 'cjs',
    outExtension: { '.js': '.cjs' },
    supported: { 'dynamic-import': false },
    define: { 'import.meta.url': 'urlOfBundle' },
    banner: { js: "'use strict';" },
  }),
]);
await bundle({ start: 'start', cli: 'cli' }, { plugins: [programsApart], splitting: false });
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
