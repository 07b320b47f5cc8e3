import { emptyBytes } from '../../../base/bytes.ts';
import { exactRevisionLimit } from '../../../base/revision-bump.ts';
import { Code, StatusError } from '../../../proto/errors.ts';
import type { RaiseRevisionRequest } from '../../../proto/generated/etcdtspb.ts';
import type { Answer } from '../../consensus/consensus.ts';
import type { Access, ServiceCall } from './access.ts';

/**
 * Proposes an entry that raises the store's revision. The caller must make sure that all members
 * run 0.10 or later, because this entry stops any other member.
 */
export async function raiseRevision(
  { revision }: RaiseRevisionRequest,
  call: ServiceCall,
  access: Access,
): Promise<Answer> {
  if (revision <= 0 || revision >= exactRevisionLimit) {
    const message = `etcdserver: the revision must be above 0 and below ${exactRevisionLimit}`;
    throw new StatusError(Code.invalidArgument, message);
  }
  return { ...(await access.propose({ revisionRaise: { revision } }, call)), body: emptyBytes };
}
