/** Validates a bill of materials by the JSON schema that the CycloneDX project publishes. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { Ajv } from 'ajv';
import type { Bill } from '../../tools/bill-of-materials.ts';

function schema(name: string): object {
  const library = import.meta.resolve('@cyclonedx/cyclonedx-library/package.json');
  const file = new URL(`res/schema/${name}.SNAPSHOT.schema.json`, library);
  return JSON.parse(readFileSync(file, 'utf8')) as object;
}

/** Also requires a licence text of every component, which the schema leaves optional. */
export function assertValidBill(bill: Bill): void {
  const ajv = new Ajv({ strict: false, validateFormats: false });
  for (const name of ['spdx', 'jsf-0.82']) {
    ajv.addSchema(schema(name), `http://cyclonedx.org/schema/${name}.SNAPSHOT.schema.json`);
  }
  assert.ok(ajv.validate(schema('bom-1.6'), bill), ajv.errorsText());
  for (const { name, licenses } of bill.components) {
    assert.match(licenses[0].license.text.content, /warrant|"as is"/i, `the licence of ${name}`);
  }
}
