/** Says which key prefixes fill a database that has raised a NOSPACE alarm. */
import { binaryBytes } from '../../../base/text/human-bytes.ts';
import type { PrefixUsage } from '../../api/cluster/quotas.ts';
import type { StepInput } from '../../core/step.ts';
import { quoted, usagesOf } from './usage.ts';

const largestMax = 3;

/** A sentence that names the largest declared prefixes. There is none if no prefix was counted. */
export function largestPrefixes(input: StepInput): readonly string[] {
  const bytesOf = ({ usedBytes = 0, historyBytes = 0 }: PrefixUsage) => usedBytes + historyBytes;
  const named = usagesOf(input)
    .filter((one) => bytesOf(one) > 0)
    .sort((a, b) => bytesOf(b) - bytesOf(a))
    .slice(0, largestMax)
    .map((one) => {
      const [live, history] = [one.usedBytes ?? 0, one.historyBytes ?? 0].map(binaryBytes);
      return `${quoted(one)} (${live} live, ${history} of history)`;
    });
  return named.length === 0 ? [] : [`Largest declared prefixes: ${named.join(', ')}`];
}
