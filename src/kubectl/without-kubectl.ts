/** Reads the kubeconfig with the client library where no kubectl is installed, as in our image. */
import { existsSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { KubeConfig } from '@kubernetes/client-node';
import { messageOf } from '../base/text/error-text.ts';
import type { FlagValues } from '../command-line/flag-values.ts';
import type { Environment } from '../command-support/session/global-flags.ts';

export function readKubeconfig(flags: FlagValues, environment: Environment) {
  const config = loadConfig(flags.text('kubeconfig'), environment);
  const context = flags.text('context') || config.currentContext;
  if (!context) throw new Error('no context is set: give --context, --kubeconfig or KUBECONFIG');
  const found = config.getContextObject(context);
  if (found === null) throw new Error(`the kubeconfig has no context "${context}"`);
  config.setCurrentContext(context);
  const impersonateUser = flags.text('as');
  if (impersonateUser !== '') {
    config.users = [{ ...config.getCurrentUser(), name: found.user, impersonateUser }];
  }
  return { context, namespace: found.namespace, route: config };
}

/**
 * As in kubectl, the first entry of a name wins among several files, and so does the first current
 * context. The library's own merge takes the last, and would send a command to another cluster than
 * kubectl does.
 */
function loadConfig(given: string, environment: Environment): KubeConfig {
  const usual = (environment['KUBECONFIG'] || join(homedir(), '.kube', 'config')).split(delimiter);
  const files = given
    ? [given]
    : usual.filter((file) => existsSync(file) && statSync(file).size > 0);
  const config = new KubeConfig();
  if (files.length === 0 && environment['KUBERNETES_SERVICE_HOST']) config.loadFromCluster();
  for (const file of files) {
    const one = new KubeConfig();
    try {
      one.loadFromFile(file, { onInvalidEntry: 'filter' });
    } catch (error) {
      // The further lines of a syntax error quote the file, which holds credentials.
      throw new Error(`the kubeconfig ${file} cannot be read: ${messageOf(error).split('\n')[0]}`);
    }
    config.clusters.push(...one.clusters);
    config.users.push(...one.users);
    config.contexts.push(...one.contexts);
    config.currentContext ||= one.currentContext;
  }
  return config;
}
