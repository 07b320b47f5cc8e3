/** The caller's variables that change what a run proves. */

const counts = [
  'ROUNDS',
  'FAULT_ROUNDS',
  'CRASH_KILLS',
  'POWER_LOSS_CUTS',
  'OPS',
  'STEPS',
  'RUNS',
  'KEYS',
  'KILLS',
  'DAMAGE_TRIALS',
  'REPLICA_MINUTES',
  'SUITE_MINUTES',
  'CI_MINUTES',
];
const others = [
  'SEED',
  'CASES',
  'SERVER',
  'LAUNCHER',
  'REWRITE',
  'ETCD_PEERS_DIR',
  'E2E_IMAGE',
  'K8S_VERSION',
  'K8S_IP_FAMILY',
  'K8S_DOMAIN',
];

/** As `NAME=value`, for the head of a run's output. */
export function givenSettings(env: NodeJS.ProcessEnv): readonly string[] {
  return [...counts, ...others].flatMap((name) => (name in env ? [`${name}=${env[name]}`] : []));
}

/** An empty or mistyped count would run no round, and pass. */
export function wrongSetting(env: NodeJS.ProcessEnv): string | undefined {
  const name = counts.find((one) => one in env && !(Number(env[one]) > 0));
  return name && `${name} must be a number above 0, not "${env[name]}"`;
}
