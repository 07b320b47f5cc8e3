/** Three members with mutual TLS and users, each on a disk of its own. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { credentials } from '@grpc/grpc-js';
import { SlowMachine } from '../../faults/slow-machine.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { CertificateAuthority } from '../../support/network/certificates.ts';
import { freePort } from '../../support/network/ports.ts';
import { MemberProcess, type ServerKind } from '../../support/processes/member-process.ts';
import { peerProgram } from '../../support/processes/peers.ts';
import { type ClusterTls, etcdctlTls, tlsFlags } from '../../support/processes/process-cluster.ts';
import { until } from '../../support/until.ts';
import { serverVariables } from '../pod/member-pod.ts';
import type { OperatorAccess } from '../pod/operator.ts';
import { Firewall } from './firewall.ts';

/** Members are named by their role before the fault. The witness is a follower that always runs. */
const roles = ['leader', 'follower', 'witness'] as const;
export type Role = (typeof roles)[number];

export type Node = {
  readonly role: Role;
  readonly machine: SlowMachine;
  readonly member: MemberProcess;
  readonly ports: { readonly client: number; readonly peer: number; readonly metrics: number };
  /** It acts as root. */
  readonly client: EtcdClient;
};

export const login = { username: 'app', password: 'secret' };
const rootUser = { name: 'root', password: 'root-secret' };

export class RideCluster implements AsyncDisposable {
  readonly ca: CertificateAuthority;
  readonly nodes: Node[] = [];
  readonly #folder: string;
  readonly #tls: ClusterTls;
  readonly #cleanUp = new AsyncDisposableStack();

  /** The folder takes the certificates and logs. */
  constructor(folder: string) {
    this.#folder = folder;
    this.ca = new CertificateAuthority(folder);
    this.#tls = {
      caFile: this.ca.file,
      server: this.ca.issue('server', 'server', ['localhost', '127.0.0.1']),
      client: this.ca.issue('root', 'root', []),
    };
  }

  async addMembers(kind: ServerKind): Promise<void> {
    for (const role of roles) this.nodes.push(await this.#makeNode(kind, role));
  }

  async start(): Promise<void> {
    const members = this.nodes.map(({ member }) => member);
    const initial = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
    for (const member of members) member.start(initial, 'new');
    await Promise.all(members.map((member) => member.ready()));
    const { caFile, client } = this.#tls;
    const flags = [`--endpoints=${members[0]?.clientUrl}`, ...etcdctlTls(caFile, client)];
    for (const command of [
      `user add ${rootUser.name}:${rootUser.password}`,
      `user add ${login.username}:${login.password}`,
      'role add app',
      'role grant-permission app readwrite /app/ --prefix',
      `user grant-role ${login.username} app`,
      'auth enable',
    ]) {
      const args = [...flags, '--dial-timeout=1m', '--command-timeout=1m', ...command.split(' ')];
      execFileSync(peerProgram('etcdctl'), args, { stdio: 'pipe' });
    }
  }

  node(role: Role): Node {
    const node = this.nodes.find((one) => one.role === role);
    if (node === undefined) throw new Error(`the cluster has no ${role} yet`);
    return node;
  }

  async operatorAccess(): Promise<OperatorAccess> {
    return {
      ...this.ca.issue('operator', '', []),
      ca: this.ca.file,
      user: rootUser,
      clusterId: (await this.node('witness').client.status()).header?.clusterId,
      members: this.nodes.map(({ member }) => member),
    };
  }

  /** Moves the leadership to this member, unless it leads already. */
  async makeLeader(role: Role): Promise<void> {
    await until(`all members follow the ${role}`, async () => {
      const statuses = await Promise.all(this.nodes.map(({ client }) => client.status()));
      const id = statuses[roles.indexOf(role)]?.header?.memberId ?? 0n;
      if (statuses.every(({ leader }) => leader === id)) return true;
      const at = statuses.findIndex(({ leader, header }) => leader === header?.memberId);
      await this.nodes[at]?.client.moveLeader(id);
      return false;
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanUp.disposeAsync();
  }

  async #makeNode(kind: ServerKind, role: Role): Promise<Node> {
    const machine = this.#cleanUp.adopt(new SlowMachine(2_048), (one) => one.close());
    const ports = { client: await freePort(), peer: await freePort(), metrics: await freePort() };
    const member = new MemberProcess({
      kind,
      name: role,
      dataDir: join(machine.folder, role),
      logPath: join(this.#folder, `${role}.log`),
      clientPort: ports.client,
      peerPort: ports.peer,
      isSecured: true,
      flags: [...tlsFlags(this.#tls), `--listen-metrics-urls=http://127.0.0.1:${ports.metrics}`],
      runBy: [...machine.runBy, ...Firewall.runBy(ports), 'env', ...serverVariables],
    });
    const { caFile, client: root } = this.#tls;
    const [ca, key, cert] = [caFile, root.key, root.cert].map((path) => readFileSync(path));
    const client = new EtcdClient(member.endpoint, undefined, credentials.createSsl(ca, key, cert));
    this.#cleanUp.defer(async () => {
      client.close();
      await member.kill('SIGKILL');
    });
    return { role, machine, member, ports, client };
  }
}
