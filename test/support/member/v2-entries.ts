import { utf8Bytes } from '../../../src/base/bytes.ts';
import { encodeV2Request } from '../../../src/proto/generated/etcdserverpb.ts';

/** The other fields of the request, which etcd 3.5 writes even when they are empty. */
const emptyFields = Buffer.from('2800320038004800500058006000680070007800800100', 'hex');

/** The data of a log entry as etcd 3.5 writes it for a request of its v2 API. */
export function v2Data(method: string, path = '', val = ''): Uint8Array {
  const request = {
    ID: 0x694d_9a3f_0000_0102n,
    method,
    path: utf8Bytes(path),
    val: utf8Bytes(val),
  };
  return Buffer.concat([encodeV2Request(request), emptyFields]);
}

/** What a member of etcd 3.5 proposes at every start. */
export function publishedData(id: bigint, name: string): Uint8Array {
  const attributes = JSON.stringify({ name, clientURLs: [`http://${name}:2379`] });
  return v2Data('PUT', `/0/members/${id.toString(16)}/attributes`, attributes);
}
