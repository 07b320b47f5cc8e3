import type { UserCredentials } from '../../../src/operator/member-client/member-credentials.ts';
import type { Permission } from '../../../src/proto/generated/authpb.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { type Handler, on, refuse } from './rpc.ts';

type User = { password: string | undefined; roles: string[] };

/** etcd's users, roles and tokens. A token is known only to the processes that saw its login. */
export class AuthModel {
  isEnabled = false;
  revision = 1;
  users = new Map<string, User>();
  roles = new Map<string, Permission[]>();
  readonly #tokens = new Map<string, UserCredentials & { readonly knownTo: readonly string[] }>();

  /** What a backup holds. */
  copy(): AuthModel {
    const { isEnabled, revision, users, roles } = this;
    return Object.assign(new AuthModel(), structuredClone({ isEnabled, revision, users, roles }));
  }

  logIn(user: UserCredentials, knownTo: readonly string[], token: string): string {
    if (!this.isEnabled) refuse('AuthNotEnabled');
    const { password } = this.users.get(user.name) ?? refuse('AuthFailed');
    if (password === undefined) refuse('NoPasswordUser');
    if (password !== user.password) refuse('AuthFailed');
    this.#tokens.set(token, { ...user, knownTo });
    return token;
  }

  /** Throws unless this process takes the token as that of a user with the role root. */
  requireRoot(token: string | undefined, podUid: string): void {
    if (!this.isEnabled) return;
    const login = this.#tokens.get(token ?? refuse('UserEmpty'));
    if (!login?.knownTo.includes(podUid)) refuse('InvalidAuthToken');
    if (this.users.get(login.name)?.password !== login.password) refuse('InvalidAuthToken');
    if (!this.isRoot(login)) refuse('PermissionDenied');
  }

  isRoot({ name, password }: UserCredentials): boolean {
    const user = this.users.get(name);
    return user?.password === password && user.roles.includes('root');
  }

  handlers(): readonly Handler[] {
    const { Auth } = methods;
    return [
      on(Auth.AuthStatus, () => ({ enabled: this.isEnabled, authRevision: this.revision })),
      on(Auth.AuthEnable, () => {
        const root = this.users.get('root') ?? refuse('RootUserNotExist');
        if (!root.roles.includes('root')) refuse('RootRoleNotExist');
        this.isEnabled = true;
      }),
      on(Auth.AuthDisable, () => this.disable()),
      on(Auth.UserList, () => ({ users: [...this.users.keys()] })),
      on(Auth.UserGet, ({ name }) => ({ roles: [...this.#user(name).roles] })),
      on(Auth.UserAdd, ({ name, password, options }) => {
        if (this.users.has(name)) refuse('UserAlreadyExist');
        this.setUser(name, { password: options?.noPassword ? undefined : password, roles: [] });
      }),
      on(Auth.UserDelete, ({ name }) => {
        if (this.isEnabled && name === 'root') refuse('InvalidAuthMgmt');
        this.setUser(name, this.#user(name) && undefined);
      }),
      on(Auth.UserChangePassword, ({ name, password }) => {
        const user = this.#user(name);
        this.setUser(name, { ...user, password: user.password && password });
      }),
      on(Auth.UserGrantRole, ({ user: name, role }) => {
        const user = this.#user(name);
        if (role !== 'root') this.#role(role);
        if (!user.roles.includes(role))
          this.setUser(name, { ...user, roles: [...user.roles, role] });
      }),
      on(Auth.UserRevokeRole, ({ name, role }) => {
        const user = this.#user(name);
        if (!user.roles.includes(role)) refuse('RoleNotGranted');
        this.setUser(name, { ...user, roles: user.roles.filter((one) => one !== role) });
      }),
      on(Auth.RoleGet, ({ role }) => ({ perm: this.#role(role) })),
      on(Auth.RoleAdd, ({ name }) => {
        if (this.roles.has(name)) refuse('RoleAlreadyExist');
        this.setRole(name, []);
      }),
      on(Auth.RoleDelete, ({ role }) => this.setRole(role, this.#role(role) && undefined)),
      on(Auth.RoleGrantPermission, ({ name, perm }) => {
        const given = perm as Permission;
        this.setRole(name, [...without(this.#role(name), given.key), given]);
      }),
      on(Auth.RoleRevokePermission, ({ role, key }) =>
        this.setRole(role, without(this.#role(role), key)),
      ),
    ];
  }

  disable(): void {
    if (this.isEnabled) this.revision += 1;
    this.isEnabled = false;
    this.#tokens.clear();
  }

  /** Undefined deletes the user. */
  setUser(name: string, user: User | undefined): void {
    this.revision += 1;
    if (user === undefined) this.users.delete(name);
    else this.users.set(name, user);
  }

  /** Undefined deletes the role, and takes it from its users. */
  setRole(name: string, permissions: Permission[] | undefined): void {
    this.revision += 1;
    if (permissions !== undefined) return void this.roles.set(name, permissions);
    this.roles.delete(name);
    for (const user of this.users.values()) user.roles = user.roles.filter((one) => one !== name);
  }

  #user(name: string): User {
    return this.users.get(name) ?? refuse('UserNotFound');
  }

  #role(name: string): Permission[] {
    return this.roles.get(name) ?? refuse('RoleNotFound');
  }
}

function without(permissions: readonly Permission[], key: Uint8Array): Permission[] {
  return permissions.filter((one) => Buffer.compare(one.key, key) !== 0);
}
