/** The real etcdctl on Go etcd and on etcd-ts: the outputs must be equal. */
import { describe, test } from 'node:test';
import { missingPeers } from '../../support/processes/peers.ts';
import { chosenCaseFiles } from './case-file.ts';
import { assertAlike } from './run-cases.ts';

const skip = missingPeers('etcd', 'etcdctl');

// Files run concurrently because they mostly wait for the other side.
describe('etcdctl prints the same', { concurrency: 2 }, () => {
  for (const file of chosenCaseFiles('plain')) {
    test(file.name, { skip }, (t) => assertAlike(t, file));
  }
});
