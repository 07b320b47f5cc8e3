/**
 * Runs the image built by tools/image.sh without a container engine. It applies the image's user,
 * environment, working directory and command as `docker run` would. Needs root, buildah and
 * iproute2.
 */
import { execFileSync } from 'node:child_process';
import { chownSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RunningCommand } from '../../support/processes/running-command.ts';

export type Run = {
  /** The arguments after the image name in `docker run`, or a compose file's `command:`. */
  readonly command?: readonly string[];
  readonly entrypoint?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Host folders, keyed by their mount point in the container. */
  readonly volumes?: Readonly<Record<string, string>>;
  readonly user?: string;
  /** Another container, whose network it shares. */
  readonly network?: Network;
};

type ImageConfig = {
  readonly User: string;
  readonly Env: readonly string[];
  readonly Entrypoint: readonly string[];
  readonly Cmd: readonly string[];
  readonly WorkingDir: string;
};

const run = (program: string, ...args: readonly string[]): string =>
  execFileSync(program, args, { encoding: 'utf8' }).trim();

/**
 * Runs in mount and process namespaces of its own: the image below a writable layer, /proc, /dev
 * and the volumes. Arguments: LAYER IMAGE USER FOLDER VOLUMES COMMAND…; VOLUMES are lines, each
 * path on the host followed by the one in the container.
 */
const startScript = `
set -eu
layer=$1 image=$2 user=$3 folder=$4 volumes=$5
shift 5
mount -t tmpfs tmpfs "$layer"
root=$layer/root
mkdir "$layer/upper" "$layer/work" "$root"
mount -t overlay -o "lowerdir=$image,upperdir=$layer/upper,workdir=$layer/work" overlay "$root"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
while read -r from && read -r to; do
  if [ -d "$from" ]; then mkdir -p "$root$to"; else touch "$root$to"; fi
  mount --bind "$from" "$root$to"
done <<END
$volumes
END
# Not replaced by the command: a change of user would take away that it ends with its parent.
inside='cd "$1" && shift && exec "$@"'
/usr/sbin/chroot --userspec="$user" "$root" /bin/sh -c "$inside" sh "$folder" "$@" &
wait $!
`;

/** A host in the test's private network, with loopback and optional links to other hosts. */
export class Network implements Disposable {
  readonly name: string;

  constructor(name: string) {
    this.name = `etcdts-${process.pid}-${name}`;
    run('ip', 'netns', 'add', this.name);
    run('ip', '-n', this.name, 'link', 'set', 'lo', 'up');
  }

  /** Links this host to a switch with the given address. */
  connect(to: Network, address: string): void {
    const port = `port${address.split('.').at(-1)}`;
    const peer = ['peer', 'name', port, 'netns', to.name];
    run('ip', '-n', this.name, 'link', 'add', 'eth0', 'type', 'veth', ...peer);
    run('ip', '-n', this.name, 'address', 'add', `${address}/24`, 'dev', 'eth0');
    run('ip', '-n', this.name, 'link', 'set', 'eth0', 'up');
    run('ip', '-n', to.name, 'link', 'set', port, 'master', 'switch', 'up');
  }

  becomeSwitch(): void {
    run('ip', '-n', this.name, 'link', 'add', 'switch', 'type', 'bridge');
    run('ip', '-n', this.name, 'link', 'set', 'switch', 'up');
  }

  [Symbol.dispose](): void {
    run('ip', 'netns', 'delete', this.name);
  }
}

/** The image's files and settings, for as long as the tests run. */
export class Image implements Disposable {
  readonly #container: string;
  readonly root: string;
  readonly config: ImageConfig;
  readonly #folder = mkdtempSync(join(tmpdir(), 'image-'));

  constructor(name: string) {
    this.#container = run('buildah', 'from', '--pull-never', name);
    this.root = run('buildah', 'mount', this.#container);
    const about = JSON.parse(run('buildah', 'inspect', '--type', 'image', name)) as {
      readonly OCIv1: { readonly config: ImageConfig };
    };
    this.config = about.OCIv1.config;
  }

  [Symbol.dispose](): void {
    run('buildah', 'rm', this.#container);
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** Creates a root-owned folder, as Docker does for a missing bind-mount source. */
  folderOfRoot(): string {
    return mkdtempSync(join(this.#folder, 'volume-'));
  }

  /** Creates a named volume, which inherits the owner of the image's folder as in Docker. */
  namedVolume(place: string): string {
    const folder = this.folderOfRoot();
    const { uid, gid } = statSync(join(this.root, place));
    chownSync(folder, uid, gid);
    return folder;
  }

  hostsFile(text: string): string {
    const path = join(this.folderOfRoot(), 'hosts');
    writeFileSync(path, text);
    return path;
  }

  run({ command, entrypoint, env = {}, volumes = {}, user, network }: Run): RunningCommand {
    const { Env, Entrypoint, Cmd, User, WorkingDir } = this.config;
    const args = entrypoint === undefined ? [...Entrypoint, ...(command ?? Cmd)] : entrypoint;
    const all = entrypoint === undefined ? args : [...args, ...(command ?? [])];
    const pairs = Object.entries(volumes).flatMap(([place, folder]) => [folder, place]);
    const layer = mkdtempSync(join(this.#folder, 'layer-'));
    const joined = network === undefined ? [] : ['/usr/sbin/ip', 'netns', 'exec', network.name];
    const isolated = ['unshare', '--mount', '--pid', '--fork', '--kill-child'];
    const given = [layer, this.root, user ?? User, WorkingDir, pairs.join('\n')];
    const line = [...joined, ...isolated, 'sh', '-c', startScript, 'sh', ...given, ...all];
    // The last value of a variable wins, as in a container.
    const variables = [...Env, ...Object.entries(env).map(([name, value]) => `${name}=${value}`)];
    return new RunningCommand('env', ['-i', ...variables, ...line]);
  }
}
