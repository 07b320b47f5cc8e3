import { haltReasonOf } from '../../../core/state.ts';
import type { Context, FeatureIo } from '../../../feature.ts';
import { AccessObserver } from './access-observer.ts';
import { AccessReconciler } from './access-reconciler.ts';

export function usersIo(context: Context): FeatureIo {
  const { platform, settings, clock, log, named, members: connections } = context;
  const access = new AccessObserver(platform.objects, clock, context.tokens);
  const managed = () => ({ cluster: context.cluster(), access, connections });
  const users = new AccessReconciler({
    client: platform.objects,
    events: platform,
    advice: settings.advice,
    clock,
    copyClient: platform.copyClient,
    log,
    assertMayAct: () => {
      if (!platform.mayAct(context.cluster())) throw new Error('the operator may no longer act');
    },
  });
  return {
    async begin(declared) {
      const cluster = context.cluster();
      if (!context.isPassive) await users.identify(managed(), declared);
      else if (cluster.spec.auth ?? cluster.status?.auth)
        await access.readSecrets(cluster, declared);
    },
    credentials() {
      const user = access.user();
      return user ? { user } : {};
    },
    // A finalizer must exist before its user does. If that fails, the reconcile pass goes on
    // without users.
    async observe(soFar, declared) {
      const found = await users.observe(managed(), declared);
      try {
        // Outside Kubernetes no pod mounts a connection Secret. Until a cluster has formed, a
        // restore may still change the scheme of its address.
        const isDue = settings.operatorNamespace && context.cluster().status?.clusterID;
        const ports = isDue ? soFar : undefined;
        if (found && !haltReasonOf(context.cluster())) await users.tell(managed(), found, ports);
        return { access: found };
      } catch (error) {
        log.warn('could not update the status of users and roles', { ...named, error });
        return {};
      }
    },
    execute: { 'change-access': ({ change }) => users.execute(managed(), change) },
    isBehind: () => users.isBehind(managed()),
  };
}
