import { httpGet } from '../../../../base/net/http-get.ts';
import { hostPortText } from '../../../../base/net/proxy.ts';
import { parseStreamReport, type StreamReport } from '../../../../base/reports/stream-report.ts';

const TIMEOUT_MS = 3_000;
/** The limit for the response, which is several times the size of a full report. */
const REPORT_BYTES_MAX = 64 * 1024;

/** Fetches the report of a running `etcd-ts backup stream`, the process of a continuous backup. */
export async function readStreamReport(address: string, port: number): Promise<StreamReport> {
  const url = `http://${hostPortText({ host: address, port })}/status`;
  const { text } = await httpGet(url, AbortSignal.timeout(TIMEOUT_MS), REPORT_BYTES_MAX);
  return parseStreamReport(text);
}
