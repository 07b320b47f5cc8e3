import { httpGet } from '../../../../base/net/http-get.ts';
import { parseStreamReport, type StreamReport } from '../../../../base/reports/stream-report.ts';

const TIMEOUT_MS = 3_000;
/** Several times the size of a full report. */
const REPORT_BYTES_MAX = 64 * 1024;

/** Fetches the report of a running `etcd-ts backup stream`. */
export async function readStreamReport(address: string, port: number): Promise<StreamReport> {
  const host = address.includes(':') ? `[${address}]` : address;
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const { text } = await httpGet(`http://${host}:${port}/status`, signal, REPORT_BYTES_MAX);
  return parseStreamReport(text);
}
