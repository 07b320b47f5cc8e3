import { type Flag, flagsOf } from './flag.ts';

const logging = flagsOf('Logging');

/** etcd has no audit log, so these flags take their names from kube-apiserver. */
export const auditFlags: readonly Flag[] = [
  logging(
    'audit-log-path',
    'string',
    '',
    "File for JSON lines on who changed or was refused what; '-' is standard output.",
  ),
  logging('audit-log-maxsize', 'uint', '100', 'Size in MB at which the audit log is rotated.'),
  logging('audit-log-maxbackup', 'uint', '3', 'Rotated audit logs to keep. 0: all.'),
];

export type AuditSettings = {
  readonly path: string;
  readonly megabytesMax: number;
  readonly backupsMax: number;
};

type Values = { text(name: string): string; number(name: string): number };

/** Undefined if there is no audit log. */
export function readAuditSettings(settings: Values): AuditSettings | undefined {
  const path = settings.text('audit-log-path');
  if (path === '') return undefined;
  const megabytesMax = settings.number('audit-log-maxsize') || 100;
  return { path, megabytesMax, backupsMax: settings.number('audit-log-maxbackup') };
}
