/** The numeric settings that etcd does not take literally when they are zero, negative or tiny. */
import { formatGoDuration } from '../../base/text/go-values.ts';
import { limits } from './limits.ts';
import { Settings } from './settings.ts';

const zeroMeansDefault = [
  'snapshot-count',
  'snapshot-catchup-entries',
  'max-concurrent-streams',
  'warning-unary-request-duration',
  'compaction-batch-limit',
  'compaction-sleep-interval',
];

const progressInterval = 'watch-progress-notify-interval';

const durationsMsMin = {
  [progressInterval]: 100,
  'raft-read-timeout': limits.peerDeadlineMs,
  'raft-write-timeout': limits.peerDeadlineMs,
};

/**
 * Replaces such values with the values that take effect. Returns a warning for each raised value.
 */
export function adjustNumbers(settings: Settings, source: 'flags' | 'file'): readonly string[] {
  const reset = (name: string): void => settings.set(name, new Settings().number(name));
  // A validity of zero means the default only in a file. As a flag, it is refused.
  const names = [...zeroMeansDefault, ...(source === 'file' ? ['self-signed-cert-validity'] : [])];
  for (const name of names) if (settings.number(name) === 0) reset(name);
  if (settings.number(progressInterval) <= 0) reset(progressInterval);
  // Only zero turns this check off. With a negative interval, etcd checks without a pause.
  if (settings.number('downgrade-check-time') < 0) settings.set('downgrade-check-time', 1);
  const warnings: string[] = [];
  for (const [name, msMin] of Object.entries(durationsMsMin)) {
    if (settings.number(name) >= msMin) continue;
    settings.set(name, msMin);
    warnings.push(`${name} increased to minimum value: ${formatGoDuration(msMin)}`);
  }
  return warnings;
}
