/** What suites need to have built. Each is built once, before the first suite begins. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, globSync, mkdirSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { installBundle } from '../support/processes/installed-bundle.ts';
import { repositoryRoot } from '../support/processes/peers.ts';

type Env = NodeJS.ProcessEnv;

/** Each builds its tool and returns the variables by which tests find it. */
export const tools = {
  // Real processes run the bundle: users run that, and it starts three times as fast.
  bundle: (env) => ({ LAUNCHER: env['LAUNCHER'] ?? installBundle(repositoryRoot) }),
  peers: (env) => run(env, 'test/peers/build.sh'),
  'etcd-3.4': (env) => run(env, 'test/peers/build.sh', '--3.4'),
  'etcd-3.5': (env) => run(env, 'test/peers/build.sh', '--3.5'),
  upstream: (env) => run(env, 'test/peers/upstream/build.sh'),
  curl: (env) => install(env, 'curl', 'curl'),
  s3: (env) => run(env, 'test/integration/backup/versitygw/build.sh'),
  azurite: installAzurite,
  gcs: (env) => run(env, 'test/integration/backup/fake-gcs/build.sh'),
  'cert-manager': (env) => run(env, 'test/e2e/cert-manager/build.sh'),
  lab: (env) => run(env, 'test/e2e/lab/build.sh'),
  'kube-apiserver': (env) => run(env, 'test/e2e/lab/build.sh', 'kube'),
  kubernetes: buildKubernetes,
  'kubernetes-1.35.2': (env) => buildKubernetes({ ...env, K8S_VERSION: '1.35.2' }),
  'kubernetes-1.30.14': (env) => buildKubernetes({ ...env, K8S_VERSION: '1.30.14' }),
  helm: (env) => {
    if (env['HELM'] !== undefined || hasProgram('helm') || !hasProgram('go')) return {};
    run(env, 'test/e2e/lab/build.sh', 'helm');
    const script = '. test/e2e/lab/env.sh && printf %s "$BIN"';
    const folder = execFileSync('bash', ['-c', script], { cwd: repositoryRoot, env });
    return { PATH: `${env['PATH']}${delimiter}${folder.toString()}` };
  },
  buildah: (env) => install(env, 'buildah', 'buildah'),
  busybox: (env) => (hasStaticBusybox() ? {} : installPackage(env, 'busybox-static')),
  chromium: (env) => (env['CHROMIUM'] === undefined ? install(env, 'chromium', 'chromium') : {}),
  h2load: (env) => install(env, 'h2load', 'nghttp2-client'),
  mmdebstrap: (env) => install(env, 'mmdebstrap', 'mmdebstrap'),
  prometheus: unpackPrometheus,
  age: (env) => install(env, 'age', 'age'),
  zstd: (env) => install(env, 'zstd', 'zstd'),
  ip: (env) => install(env, 'ip', 'iproute2'),
  nft: (env) => install(env, 'nft', 'nftables'),
  image: (env) => {
    if (env['E2E_IMAGE'] !== undefined) return {};
    // A new tag makes helm restart an operator that an earlier run left on the same Kubernetes.
    const isKept = env['E2E_LAB'] !== undefined || env['E2E_KIND'] !== undefined;
    const name = `localhost/etcd-ts:e2e${isKept ? `-${Date.now()}` : ''}`;
    const archive = join(repositoryRoot, '.cache/e2e-image.tar');
    run(env, 'test/e2e/build-image.sh', '.', name, archive);
    // Only the caller may name an image for the cluster of a KUBECONFIG.
    if (env['KUBECONFIG'] && !isKept) return { IMAGE: name };
    return { IMAGE: name, E2E_IMAGE: name, E2E_IMAGE_ARCHIVE: archive };
  },
} satisfies Record<string, (env: Env) => Env>;

export type Tool = keyof typeof tools;

/** Why a tool of an end-to-end test cannot be had on this machine. */
export function missingTool(tool: Tool): string | false {
  if (tool === 'prometheus') return ![tool, 'apt-get'].some(hasProgram) && 'needs prometheus';
  if (tool === 'busybox')
    return !canInstall() && !hasStaticBusybox() && 'needs a statically linked busybox';
  return ['peers', 's3', 'cert-manager', 'kube-apiserver'].includes(tool) && missingGo();
}

export function missingGo(): string | false {
  return !hasProgram('go') && 'needs Go';
}

export function missingRoot(): string | false {
  return process.getuid?.() !== 0 && 'needs root';
}

export function hasProgram(name: string): boolean {
  return spawnSync('sh', ['-c', `command -v ${name}`]).status === 0;
}

/** An image without a C library can only run a static one, on which ldd fails. */
export function hasStaticBusybox(): boolean {
  return spawnSync('sh', ['-c', 'path=$(command -v busybox) && ! ldd "$path"']).status === 0;
}

function buildKubernetes(env: Env): Env {
  return run(env, 'test/e2e/run.sh', '--build-lab');
}

function canInstall(): boolean {
  return !missingRoot() && hasProgram('apt-get');
}

function install(env: Env, program: string, debianPackage: string): Env {
  return hasProgram(program) ? {} : installPackage(env, debianPackage);
}

/** Root on Debian gets the package. Elsewhere the tests that need the program skip, and name it. */
function installPackage(env: Env, debianPackage: string): Env {
  if (!canInstall()) return {};
  const quietly = { ...env, DEBIAN_FRONTEND: 'noninteractive' };
  run(quietly, 'apt-get', '-qq', 'update');
  return run(quietly, 'apt-get', '-qq', 'install', '--no-install-recommends', debianPackage);
}

/** Microsoft's emulator brings hundreds of packages, so it stays out of the project's own. */
function installAzurite(env: Env): Env {
  const version = '3.37.0';
  const folder = join(repositoryRoot, '.cache/azurite');
  const stamp = join(folder, `.stamp-${version}`);
  if (existsSync(stamp)) return {};
  const quietly = ['--ignore-scripts', '--no-audit', '--no-fund', '--save-exact'];
  run(env, 'npm', 'install', `--prefix=${folder}`, ...quietly, `azurite@${version}`);
  writeFileSync(stamp, '');
  return {};
}

/** Debian's package is only unpacked, because installing it would start a service. */
function unpackPrometheus(env: Env): Env {
  const programs = ['prometheus', 'promtool'];
  if (programs.every(hasProgram) || !hasProgram('apt-get')) return {};
  const cwd = join(repositoryRoot, '.cache/prometheus');
  mkdirSync(cwd, { recursive: true });
  // Newer releases of Debian have promtool in a package of its own.
  for (const name of programs) {
    if (existsSync(join(cwd, 'usr/bin', name))) continue;
    if (!missingRoot()) run(env, 'apt-get', '-qq', 'update');
    execFileSync('apt-get', ['-qq', 'download', name], { cwd, env, stdio: 'inherit' });
    for (const file of globSync(`${name}_*.deb`, { cwd }))
      run(env, 'dpkg-deb', '-x', join(cwd, file), cwd);
  }
  return { PATH: `${env['PATH']}${delimiter}${join(cwd, 'usr/bin')}` };
}

function run(env: Env, program: string, ...args: readonly string[]): Env {
  execFileSync(program, args, { cwd: repositoryRoot, env, stdio: 'inherit' });
  return {};
}
