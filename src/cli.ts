/** `etcd-ts SUBCOMMAND`: picks the program. Each is loaded only when it is asked for. */
import { enableCompileCache, flushCompileCache } from 'node:module';
import { join } from 'node:path';
import { handleSignalsLikeEtcd } from './base/system/signals.ts';
import { chooseCommand } from './command-choice.ts';
import { etcdTsVersion, versionText } from './version.ts';

const usage = `usage: etcd-ts <command> [flags]

  server     an etcd member: etcd's own flags, ETCD_ variables and configuration file
  operator   the Kubernetes operator, against the current kubeconfig or the pod's account
  up         runs an EtcdCluster manifest on this machine: etcd-ts up -f FILE [--dir DIR]
  down       stops what "etcd-ts up -d" runs; its data stays
  status     one screen about a cluster: etcd-ts status --endpoints HOST:PORT
  top        who uses a cluster, and what fills it: etcd-ts top --cluster
  ctl        etcdctl's commands: etcd-ts ctl get KEY; etcd-ts ctl --help
  backup     saves a cluster's data and brings it back; etcd-ts backup --help
  replica    a live copy of any etcd, and its promotion; etcd-ts replica --help
  db         work on a stopped member's data: snapshots, copies, figures; etcd-ts db --help
  version    versions of this program and of the etcd API that it serves

Started as etcd, etcdctl or etcdutl, or with one of these as the first word, it takes their
arguments; with flags alone it is the server.
`;

/**
 * The compile cache speeds up restarts. It lives beside the packages, because other users could
 * plant code in the shared temporary directory. If that folder is not writable, nothing is added;
 * the container image comes with a filled cache. It is flushed as soon as a program is loaded,
 * because a killed process writes nothing.
 */
enableCompileCache(join(import.meta.dirname, '../node_modules/.cache/etcd-ts'));

/** Returns the exit code. A command's own help is printed by the command. */
async function runCommand(name: string | undefined, argv: readonly string[]): Promise<number> {
  switch (name) {
    case 'server': {
      if (argv.includes('--version') || argv.includes('-version')) return printVersion();
      const { runServer } = await import('./etcd/main.ts');
      flushCompileCache();
      return await runServer(argv);
    }
    case 'operator': {
      const { runOperator } = await import('./operator/main.ts');
      flushCompileCache();
      return await runOperator(argv);
    }
    case 'up': {
      const { runUp } = await import('./operator/local/up.ts');
      flushCompileCache();
      return await runUp(argv);
    }
    case 'down': {
      const { runDown } = await import('./operator/local/down.ts');
      return await runDown(argv);
    }
    case 'status': {
      const { runStatus } = await import('./ctl/status/status.ts');
      return await runStatus(argv, process.env);
    }
    case 'top': {
      const { runTop } = await import('./ctl/top/top.ts');
      return await runTop(argv, process.env);
    }
    case 'ctl': {
      const { runCtl } = await import('./ctl/ctl.ts');
      return await runCtl(argv, process.env);
    }
    case 'backup': {
      const { runBackup } = await import('./backup/backup.ts');
      flushCompileCache();
      return await runBackup(argv, process.env);
    }
    case 'replica': {
      const { runReplica } = await import('./replica/replica.ts');
      flushCompileCache();
      return await runReplica(argv, process.env);
    }
    case 'db': {
      const { runDb } = await import('./etcd/db/db.ts');
      flushCompileCache();
      return await runDb(argv, { out: process.stdout, err: process.stderr });
    }
    case 'etcdutl': {
      const { runEtcdutl } = await import('./etcdutl.ts');
      return await runEtcdutl(argv, { out: process.stdout, err: process.stderr });
    }
    case 'kubectl-etcd': {
      const { runPlugin } = await import('./kubectl/plugin.ts');
      flushCompileCache();
      return await runPlugin(argv, process.env);
    }
    default:
      return printAbout(name);
  }
}

/** Handles a first argument that starts no program: the version, the help or an unknown command. */
function printAbout(name: string | undefined): number {
  switch (name) {
    case 'version':
    case '--version':
      return printVersion();
    case 'help':
    case '--help':
    case '-h':
      process.stdout.write(usage);
      return 0;
    case undefined:
      process.stderr.write(usage);
      return 2;
    default:
      process.stderr.write(`etcd-ts ${etcdTsVersion}: unknown command "${name}"\n\n${usage}`);
      return 2;
  }
}

function printVersion(): number {
  process.stdout.write(versionText(process.platform, process.arch, process.version));
  return 0;
}

handleSignalsLikeEtcd();
// bin/etcd-ts sets this variable. Remove it, or the server would report an unknown setting.
const calledAs = process.env['ETCD_TS_NAME'];
delete process.env['ETCD_TS_NAME'];
const { command, args } = chooseCommand(calledAs, process.argv.slice(2));
// Exit explicitly, so that a leftover connection or timer cannot keep the process alive. No output
// is lost, because the commands print less than a pipe holds.
process.exit(await runCommand(command, args));
