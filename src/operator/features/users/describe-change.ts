import { userRecordRole } from '../../api/cluster/users.ts';
import type { Action } from '../../core/action.ts';
import type { AccessChange } from '../../core/observed/users.ts';
import { describePermission } from './permissions.ts';
import { describeEntry } from './user-record.ts';

declare module '../../core/action.ts' {
  interface FeatureActions {
    'change-access': { readonly change: AccessChange };
  }
}

/** Describes a change for a status or an event. */
export function describeChange(change: AccessChange): string {
  if ('permission' in change && change.role === userRecordRole) {
    const how = change.do === 'grant-permission' ? 'list' : 'no longer list';
    return `${how} ${describeEntry(change.permission)} in role ${change.role}`;
  }
  switch (change.do) {
    case 'make-secret':
      return `make Secret ${change.secret.name} for user ${change.user}`;
    case 'add-role':
      return `add role ${change.role}`;
    case 'delete-role':
      return `delete role ${change.role}`;
    case 'grant-permission':
      return `let role ${change.role} ${describePermission(change.permission)}`;
    case 'revoke-permission':
      return `no longer let role ${change.role} ${describePermission(change.permission)}`;
    case 'add-user':
      return `add user ${change.user}`;
    case 'delete-user':
      return `delete user ${change.user}`;
    case 'set-password':
      return `give user ${change.user} the password of Secret ${change.secret.name}`;
    case 'grant-role':
      return `give user ${change.user} role ${change.role}`;
    case 'revoke-role':
      return `take role ${change.role} from user ${change.user}`;
    case 'enable':
      return 'turn authentication on';
    case 'disable':
      return 'turn authentication off';
  }
}

export function accessAction(change: AccessChange): Action {
  return { kind: 'change-access', what: 'changing users and roles', change };
}
