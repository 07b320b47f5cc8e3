/**
 * Writes docs/reference/openapi.json, so that clients can be generated without a running server.
 * The JSON gateway serves the same document. Run by `npm run gen`.
 */
import { writeFileSync } from 'node:fs';
import { openApiDocument } from '../src/etcd/api/http/openapi.ts';

writeFileSync(
  'docs/reference/openapi.json',
  `${JSON.stringify(openApiDocument(), undefined, 2)}\n`,
);
