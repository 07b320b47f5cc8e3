/** A file for `--prefix-quota-file` that changes as a ConfigMap's volume does. */
import { mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { emptyBytes } from '../../../src/base/bytes.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { QuotaUsage } from '../../../src/proto/generated/etcdtspb.ts';
import type { EtcdClient } from '../etcd-client.ts';
import { until } from '../until.ts';

export class QuotaFile {
  readonly #folder = mkdtempSync(join(tmpdir(), 'quotas-'));
  readonly path = join(this.#folder, 'quotas.yaml');
  readonly flag = `--prefix-quota-file=${this.path}`;

  constructor(text: string) {
    this.write(text);
    symlinkSync('..data/quotas.yaml', this.path);
  }

  write(text: string): void {
    const version = mkdtempSync(join(this.#folder, '..version-'));
    writeFileSync(join(version, 'quotas.yaml'), text);
    symlinkSync(version, join(this.#folder, '..data_tmp'));
    renameSync(join(this.#folder, '..data_tmp'), join(this.#folder, '..data'));
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true });
  }
}

/** A member's quotas, once it has counted them all and `holds` is true. */
export function countedQuotas(
  client: EtcdClient,
  holds: (quotas: readonly QuotaUsage[]) => boolean = () => true,
): Promise<readonly QuotaUsage[]> {
  const { path, decodeResponse } = methods.Top.Quotas;
  return until('the member has counted its quotas', async () => {
    const { quotas } = await client.call(path, emptyBytes, decodeResponse);
    return quotas.every(({ isCounted }) => isCounted) && holds(quotas) && quotas;
  });
}
