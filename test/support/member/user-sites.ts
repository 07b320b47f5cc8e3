/** A source and a replica in memory, between which the real follower's code copies users. */
import { emptyBytes, utf8Bytes, utf8Text } from '../../../src/base/bytes.ts';
import { sourceRecordRole, userRecordRole } from '../../../src/base/reports/reserved-users.ts';
import { CallError } from '../../../src/client/call-error.ts';
import type { Connection } from '../../../src/client/connection.ts';
import { Code } from '../../../src/proto/errors.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { UserChangeInit } from '../../../src/proto/generated/etcdtspb.ts';
import { decodeReplicaRecord } from '../../../src/proto/generated/replicapb.ts';
import { Replica, type Sides } from '../../../src/replica/sides.ts';
import { versionFingerprint } from '../../../src/replica/users/source-users.ts';
import { UserCopy } from '../../../src/replica/users/user-copy.ts';
import { RpcMember } from './rpc-member.ts';

type Method = Parameters<RpcMember['ask']>[0];

export type Program = {
  /** Runs before each call, such as `source AuthStatus`, and may throw or wait. */
  readonly before?: (step: string, request: never) => unknown;
  /** The calls that their side does not have. */
  readonly lacks?: readonly string[];
  readonly caller?: string;
  readonly hasOwnLogin?: boolean;
};

/** Reads lines such as `user ann pw`, `grant ann r` and `-permit r key`. A password is its hash. */
function changeOf(line: string): UserChangeInit {
  const [verb = '', name = '', what = '', type = '0'] = line.split(' ');
  const [hashedPassword, key] = [btoa(what), utf8Bytes(what)];
  const changes: Readonly<Record<string, UserChangeInit>> = {
    user: { authUserAdd: { name, hashedPassword, options: { noPassword: what === '' } } },
    '-user': { authUserDelete: { name } },
    passwd: { authUserChangePassword: { name, hashedPassword } },
    role: { authRoleAdd: { name } },
    '-role': { authRoleDelete: { role: name } },
    grant: { authUserGrantRole: { user: name, role: what } },
    '-grant': { authUserRevokeRole: { name, role: what } },
    permit: { authRoleGrantPermission: { name, perm: { key, permType: Number(type) } } },
    '-permit': { authRoleRevokePermission: { role: name, key } },
  };
  const change = changes[verb];
  if (change === undefined) throw new Error(`no such change: ${line}`);
  return change;
}

export class UserSite extends RpcMember {
  /** Throws what etcd refuses. */
  change(...lines: readonly string[]): void {
    for (const line of lines) {
      const { outcome } = this.machine.apply(changeOf(line));
      if (outcome.kind === 'error') throw outcome.error;
    }
  }

  /** As the operator of a standby does, with entries such as `/ann` and `:role/r`. */
  declare(...entries: readonly string[]): void {
    this.machine.apply(changeOf(`role ${userRecordRole}`));
    this.change(...entries.map((entry) => `permit ${userRecordRole} ${userRecordRole}${entry}`));
  }

  get auth() {
    return this.machine.state.auth;
  }

  /** Each user as `ann:pw[r]` and each role as `r{key=0}`, without the lists. */
  get users(): string {
    const { users, roles } = this.auth.records();
    const userLines = users.map(
      (one) => `${utf8Text(one.name)}:${utf8Text(one.password)}[${one.roles.join()}]`,
    );
    const roleLines = roles
      .filter(({ name }) => ![userRecordRole, sourceRecordRole].includes(utf8Text(name)))
      .map(({ name, keyPermission }) => {
        const keys = keyPermission.map(({ key, permType }) => `${utf8Text(key)}=${permType}`);
        return `${utf8Text(name)}{${keys.join()}}`;
      });
    return [...userLines.sort(), ...roleLines.sort()].join(' ');
  }
}

export class UserSites {
  readonly source = new UserSite();
  readonly replica = new UserSite();

  /** Both sides begin with these users, as after a seed by 0.8. */
  constructor(...lines: readonly string[]) {
    const { source, replica } = this;
    for (const site of [source, replica]) site.change(...lines);
    const seededUsers = versionFingerprint({
      isEnabled: false,
      authRevision: source.auth.revision,
    });
    const sourceId = source.consensus.clusterId;
    const record = { ...decodeReplicaRecord(emptyBytes), sourceId, seededUsers };
    replica.backend.write((txn) => replica.machine.state.replica.store(txn, record));
  }

  /** A new process. */
  async start(program: Program = {}) {
    const source = connect(this.source, 'source', program);
    const times = { answerMs: 1 } as Sides['source'];
    const replica = await Replica.open(connect(this.replica, 'replica', program), times);
    replica.hasOwnLogin = program.hasOwnLogin ?? false;
    const { signal: stop } = new AbortController();
    const sides: Sides = { source: times, replica, clock: this.replica.clock, stop, say: () => {} };
    return { sides, source, copy: new UserCopy(sides) };
  }

  /** One look of a new follower. Returns the differences that remain. */
  async follow(program: Program = {}): Promise<string> {
    const { copy, source } = await this.start(program);
    return (await copy.look(source, 'follow')).usersLeft;
  }
}

function connect(member: RpcMember, side: string, { before, lacks, caller }: Program): Connection {
  const call = async (method: Method, request: never) => {
    const step = `${side} ${method.path.split('/').at(-1)}`;
    await before?.(step, request);
    if (lacks?.includes(step)) throw new CallError(Code.unimplemented, 'unknown method');
    const answer = await member.ask(method, request);
    return method === methods.Replica.ChangeUsers && caller ? { ...answer, caller } : answer;
  };
  return { call, leave: () => Promise.resolve() } as unknown as Connection;
}
