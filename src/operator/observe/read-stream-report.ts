import { parseStreamReport, type StreamReport } from '../../base/stream-report.ts';

const TIMEOUT_MS = 3_000;
/** Several times the size of a full report. */
const REPORT_BYTES_MAX = 64 * 1024;

/** Fetches the report of a running `etcd-ts backup stream`. */
export async function readStreamReport(address: string, port: number): Promise<StreamReport> {
  const host = address.includes(':') ? `[${address}]` : address;
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const { body } = await fetch(`http://${host}:${port}/status`, { signal, redirect: 'error' });
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body ?? []) {
    bytes += chunk.length;
    if (bytes > REPORT_BYTES_MAX) throw new Error('the report is too large');
    chunks.push(chunk);
  }
  return parseStreamReport(Buffer.concat(chunks).toString());
}
