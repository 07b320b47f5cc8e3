import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { crdOf, type OpenApiSchema, resources } from '../api/crd.ts';
import { apiVersion } from '../api/etcd-cluster.ts';
import type { ApiVerbs } from '../kubernetes-client/kubernetes-client.ts';

/**
 * Outdated CRDs are checked often, so that the warning ends soon after an update. Current CRDs
 * rarely become outdated, so they are checked less often.
 */
const CHECK_MS = { outdated: 60_000, current: 3_600_000 };
const NAMED_MAX = 3;

/**
 * Finds out whether the installed CRDs are older than the operator. It reads the API server's
 * OpenAPI document, which every account may read, so it needs no permission for CRDs.
 */
export class InstalledCrds {
  readonly #client: ApiVerbs<'schemas'>;
  readonly #log: Log;
  #warning: string | undefined;

  constructor(client: ApiVerbs<'schemas'>, log: Log) {
    this.#client = client;
    this.#log = log;
  }

  /** The warning about outdated CRDs; undefined if the CRDs are current, or not known. */
  get warning(): string | undefined {
    return this.#warning;
  }

  /** Checks now and then, until the signal is aborted. */
  async follow(clock: Clock, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const isCurrent = await this.check(signal);
      await clock.after(isCurrent ? CHECK_MS.current : CHECK_MS.outdated, signal).catch(() => {});
    }
  }

  /** Resolves to whether the CRDs are known to be current. A failed read keeps the last warning. */
  async check(signal?: AbortSignal): Promise<boolean> {
    try {
      const warning = warningOf(await this.#client.schemas<OpenApiSchema>(apiVersion, signal));
      if (warning !== undefined && warning !== this.#warning) this.#log.warn(warning);
      this.#warning = warning;
      return warning === undefined;
    } catch (error) {
      this.#log.debug('could not compare the installed CRDs with the operator', { error });
      return false;
    }
  }
}

function warningOf(served: readonly OpenApiSchema[]): string | undefined {
  const lacking = resources.flatMap((resource) => {
    const { kind } = resource;
    const installed = served.find((schema) => kindOf(schema) === kind);
    if (installed === undefined) return kind;
    return missingFrom(installed, crdOf(resource).spec.versions[0].schema.openAPIV3Schema, kind);
  });
  if (lacking.length === 0) return undefined;
  const more = lacking.length > NAMED_MAX ? ` and ${lacking.length - NAMED_MAX} more` : '';
  return (
    `the installed CRDs are older than the operator, and lack ${lacking.slice(0, NAMED_MAX).join(', ')}${more}. ` +
    "Kubernetes drops or refuses what they lack. From the operator's release, run: " +
    'kubectl apply --server-side --force-conflicts -f crds/'
  );
}

function kindOf(schema: OpenApiSchema): string | undefined {
  const names = schema['x-kubernetes-group-version-kind'] as { kind?: string }[] | undefined;
  return names?.[0]?.kind;
}

/** The fields and enumerated values of `wanted` that `installed` does not accept. */
function missingFrom(installed: OpenApiSchema, wanted: OpenApiSchema, path: string): string[] {
  const [had, values = []] = [installed['enum'], wanted['enum']] as (unknown[] | undefined)[];
  const isOpen = installed['x-kubernetes-preserve-unknown-fields'] === true;
  return [
    ...values.flatMap((value) => (had && !had.includes(value) ? `${path}=${String(value)}` : [])),
    ...Object.entries(wanted.properties ?? {}).flatMap(([name, field]) => {
      const found = installed.properties?.[name];
      if (found !== undefined) return missingFrom(found, field, `${path}.${name}`);
      return isOpen ? [] : `${path}.${name}`;
    }),
    ...(installed.items && wanted.items ? missingFrom(installed.items, wanted.items, path) : []),
  ];
}
