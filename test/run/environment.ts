/**
 * The caller's variables that reach the release check. All others are dropped, so no count, seed,
 * filter or image can weaken a run, not even one that a test learns to read later.
 */

/** These choose the programs that tests run beside ours. */
const toolLocations = ['ETCD_PEERS_DIR', 'K8S_CACHE', 'HELM', 'CHROMIUM'];

/** These describe the machine: its folders, registries, proxies and CAs. */
const ofMachine = [
  /^(PATH|HOME|USER|LOGNAME|SHELL|TERM|LANG|TMPDIR|XDG_\w+)$/,
  /^GO(ROOT|PATH|ENV|FLAGS|TOOLCHAIN|PRIVATE|(MOD)?CACHE|(NO)?PROXY|(NO)?SUMDB)$/,
  /^(PIP|PYENV|DOCKER|BUILDAH|CONTAINERS|STORAGE)_/,
  /^(npm_config_(registry|cache|cafile|userconfig)|(https?|no)_proxy)$/i,
  /^(SSL_CERT_(FILE|DIR)|NODE_EXTRA_CA_CERTS|GIT_SSL_CAINFO|(CURL|REQUESTS)_CA_BUNDLE)$/,
];

export function isPassedOn(name: string): boolean {
  return toolLocations.includes(name) || ofMachine.some((pattern) => pattern.test(name));
}
