/** etcdctl's `check` commands on Go etcd and on etcd-ts. They take minutes, and the whole disk. */
import { test } from 'node:test';
import { missingPeers } from '../../support/processes/peers.ts';
import { chosenCaseFiles } from '../etcdctl/case-file.ts';
import { assertAlike } from '../etcdctl/run-cases.ts';

for (const file of chosenCaseFiles('load')) {
  test(file.name, { skip: missingPeers('etcd', 'etcdctl') }, (t) => assertAlike(t, file));
}
