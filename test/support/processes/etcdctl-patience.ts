/** Default etcdctl timeouts for tests; its own five seconds are too short on a slow machine. */
const patience = { 'command-timeout': '60s', 'dial-timeout': '30s' };

/** The timeouts as variables, except those given as flags: etcdctl rejects having both. */
export function etcdctlPatience(args: readonly string[]): Readonly<Record<string, string>> {
  const given = (flag: string): boolean => args.some((arg) => arg.startsWith(`--${flag}`));
  return Object.fromEntries(
    Object.entries(patience)
      .filter(([flag]) => !given(flag))
      .map(([flag, value]) => [`ETCDCTL_${flag.replace('-', '_').toUpperCase()}`, value]),
  );
}
