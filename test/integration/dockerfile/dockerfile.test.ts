/**
 * Builds every stage of the Dockerfile, as `docker build .` does, and compares the result with the
 * image of tools/image.sh. No image registry is needed: the builder is made as node:slim is, of a
 * minimal Debian, Node.js and npm. Needs root, buildah, mmdebstrap, and both package mirrors.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { Image } from '../image/container.ts';

const work = mkdtempSync(join(tmpdir(), 'dockerfile-'));
/** A store of the test's own has no cached layer, and no base with older Debian packages. */
const storage = join(work, 'storage.conf');
const builder = 'localhost/builder';

function run(program: string, ...args: readonly string[]): string {
  const options = { cwd: repositoryRoot, maxBuffer: 64 * 1024 * 1024, stdio: 'pipe' } as const;
  return execFileSync(program, args, options).toString().trim();
}

before(() => {
  const store = `driver = "overlay"\ngraphroot = "${work}/graph"\nrunroot = "${work}/run"`;
  writeFileSync(storage, `[storage]\n${store}\n`);
  process.env['CONTAINERS_STORAGE_CONF'] = storage;
  process.env['BUILDAH_ISOLATION'] = 'chroot';
  const debian = join(repositoryRoot, '.cache/bookworm.tar');
  if (!existsSync(debian)) {
    const filling = `${debian}.${process.pid}.tar`;
    mkdirSync(dirname(debian), { recursive: true });
    run('mmdebstrap', '--variant=apt', '--include=libatomic1', 'bookworm', filling);
    renameSync(filling, debian);
  }
  const container = run('buildah', 'from', 'scratch');
  const add = (from: string, to: string): string => run('buildah', 'add', container, from, to);
  add(debian, '/');
  add(realpathSync(join(repositoryRoot, 'node_modules/.bin/node')), '/usr/local/bin/node');
  add(join(realpathSync(run('sh', '-c', 'command -v npm')), '../..'), '/usr/local/lib/npm');
  run('buildah', 'run', container, 'ln', '-s', '../lib/npm/bin/npm-cli.js', '/usr/local/bin/npm');
  // The builder reaches npm's registry the way this machine does.
  const env = [`--env=npm_config_registry=${run('npm', 'config', 'get', 'registry')}`];
  const authorities = process.env['NODE_EXTRA_CA_CERTS'];
  if (authorities !== undefined) {
    add(authorities, '/authorities.pem');
    env.push('--env=NODE_EXTRA_CA_CERTS=/authorities.pem');
  }
  run('buildah', 'config', ...env, '--env=PATH=/usr/local/bin:/usr/bin:/bin', container);
  run('buildah', 'commit', '--rm', container, builder);
});

after(() => {
  // buildah leaves the containers of empty stages mounted, and its store's folder on itself.
  spawnSync('buildah', [`--root=${work}/graph`, `--runroot=${work}/run`, 'rm', '--all']);
  spawnSync('umount', ['--recursive', join(work, 'graph/overlay')]);
  rmSync(work, { recursive: true, force: true });
});

function built(name: string, ...flags: readonly string[]): Image {
  run('buildah', 'bud', '--pull-never', '--layers', `--tag=${name}`, ...flags, '.');
  return new Image(name);
}

/** Every path with its mode, owner and contents. */
function filesOf({ root }: Image): Map<string, string> {
  const paths = run('find', root, '-mindepth', '1', '-printf', '%P\n').split('\n');
  const describe = (path: string): string => {
    const stat = lstatSync(join(root, path));
    const about = `${stat.mode.toString(8)} ${stat.uid}:${stat.gid}`;
    if (stat.isSymbolicLink()) return `${about} ${readlinkSync(join(root, path))}`;
    // V8's compiled code differs from run to run.
    if (!stat.isFile() || path.startsWith('app/node_modules/.cache/')) return about;
    return `${about} ${createHash('sha256')
      .update(readFileSync(join(root, path)))
      .digest('hex')}`;
  };
  return new Map(paths.map((path) => [path, describe(path)]));
}

test('the Dockerfile and tools/image.sh give the same files and settings', () => {
  using released = built('localhost/released', `--build-arg=BUILDER=${builder}`);
  run('tools/image.sh', 'localhost/tested', join(work, 'tested.tar'));
  using tested = new Image('localhost/tested');
  const [ours, theirs] = [filesOf(released), filesOf(tested)];
  assert.ok(ours.has('usr/local/bin/node') && ours.has('app/dist/server.js'));
  const differing = [...new Set([...ours.keys(), ...theirs.keys()])]
    .filter((path) => ours.get(path) !== theirs.get(path))
    .map((path) => `${path}: ${ours.get(path)} / ${theirs.get(path)}`);
  assert.deepEqual(differing, []);
  // The order of variables means nothing, and depends on the base image's.
  const settings = ({ config }: Image) => ({ ...config, Env: config.Env.toSorted(), Labels: {} });
  assert.deepEqual(settings(released), settings(tested));
});

test('the image for the other processor has no binary of the builder’s', () => {
  const [arch, machine] = process.arch === 'x64' ? ['arm64', 183] : ['amd64', 62];
  // BuildKit sets this from --platform; buildah 1.28 would then want a builder for the target.
  const flags = [`--build-arg=BUILDER=${builder}`, `--build-arg=TARGETARCH=${arch}`];
  using image = built('localhost/foreign', ...flags);
  const binaries = run('find', image.root, '-type', 'f')
    .split('\n')
    .map((path) => ({ path, bytes: readFileSync(path) }))
    .filter(({ bytes }) => bytes.toString('latin1', 0, 4) === '\x7fELF');
  for (const part of ['/bin/node', '/bin/dash', '/@lmdb/', '/@node-rs/crc32', '/@node-rs/bcrypt']) {
    assert.ok(
      binaries.some(({ path }) => path.includes(part)),
      part,
    );
  }
  const wrong = binaries.filter(({ bytes }) => bytes.readUInt16LE(18) !== machine);
  assert.deepEqual(
    wrong.map(({ path }) => path),
    [],
  );
});

test('BASE names another base, which also builds the program', async () => {
  using image = built('localhost/own-base', `--build-arg=BASE=${builder}`);
  await using shell = image.run({ entrypoint: ['sh', '-c', 'apt --version && etcd --version'] });
  assert.equal(await shell.ended(), 0, shell.output);
  assert.match(shell.output, /^apt .*etcd-ts Version/s);
});
