/**
 * A real Prometheus on this machine, configured from PodMonitors and PrometheusRules as the
 * Prometheus operator would. Debian's build has no Kubernetes discovery, so the pods are listed
 * once, with the labels that discovery gives them.
 */
import assert from 'node:assert/strict';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { KubernetesObject, V1Pod } from '@kubernetes/client-node';
import * as z from 'zod';
import {
  matching,
  resources,
  type Selector,
} from '../../src/operator/kubernetes-client/resources.ts';
import { freePort } from '../support/network/ports.ts';
import { RunningCommand } from '../support/processes/running-command.ts';
import { api, applyManifest } from './kubernetes.ts';

const texts = z.array(z.string());
const relabeling = z.strictObject({
  action: z.string(),
  sourceLabels: texts.optional(),
  regex: z.string().optional(),
  targetLabel: z.string().optional(),
  replacement: z.string().optional(),
});
/** Strict, so that no field goes untranslated. */
const podMonitorSpec = z.strictObject({
  namespaceSelector: z.strictObject({ matchNames: z.tuple([z.string()]) }).optional(),
  selector: z.strictObject({ matchLabels: z.record(z.string(), z.string()) }),
  podMetricsEndpoints: z.tuple([
    z.strictObject({
      port: z.string(),
      interval: z.string(),
      params: z.record(z.string(), texts).optional(),
      honorLabels: z.boolean().optional(),
      relabelings: z.array(relabeling).default([]),
      metricRelabelings: z.array(relabeling).default([]),
    }),
  ]),
});

type WithSpec = KubernetesObject & { readonly spec: { readonly groups: readonly object[] } };
type Sample = {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [number, string];
};
export type Prometheus = AsyncDisposable & {
  ask<T>(path: string): Promise<T>;
  query(expr: string): Promise<readonly Sample[]>;
};

/** Installs the two kinds, without their schemas. */
export async function installMonitoringKinds(): Promise<void> {
  const group = 'monitoring.coreos.com';
  const schema = {
    openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
  };
  const versions = [{ name: 'v1', served: true, storage: true, schema }];
  for (const { kind, plural } of [resources.podMonitor, resources.prometheusRule]) {
    const crd = {
      apiVersion: 'apiextensions.k8s.io/v1',
      kind: 'CustomResourceDefinition',
      metadata: { name: `${plural}.${group}` },
      spec: { group, scope: 'Namespaced', names: { kind, plural }, versions },
    };
    await applyManifest(crd, 'create');
  }
}

/** Takes the objects with these labels, from all namespaces. */
export async function startPrometheus(selector: Selector): Promise<Prometheus> {
  const monitors = await api.list<WithSpec>(resources.podMonitor, '', selector);
  const rules = await api.list<WithSpec>(resources.prometheusRule, '', selector);
  const config = {
    global: { evaluation_interval: '2s' },
    rule_files: ['rules.json'],
    scrape_configs: await Promise.all(monitors.items.map(scrapeConfig)),
  };
  const stack = new AsyncDisposableStack();
  const cwd = stack.use(mkdtempDisposableSync(join(tmpdir(), 'prometheus-'))).path;
  writeFileSync(join(cwd, 'config.json'), JSON.stringify(config));
  writeFileSync(
    join(cwd, 'rules.json'),
    JSON.stringify({ groups: rules.items.flatMap(({ spec }) => spec.groups) }),
  );
  const address = `127.0.0.1:${await freePort()}`;
  const flags = [
    '--config.file=config.json',
    '--storage.tsdb.path=data',
    `--web.listen-address=${address}`,
  ];
  const server = stack.use(new RunningCommand('prometheus', flags, { cwd }));
  const ask = async <T>(path: string): Promise<T> => {
    const response = await fetch(`http://${address}/api/v1/${path}`).catch(() =>
      assert.fail(server.output),
    );
    const text = await response.text();
    assert.ok(response.ok, text);
    return (JSON.parse(text) as { data: T }).data;
  };
  const query = async (expr: string) =>
    (await ask<{ result: Sample[] }>(`query?query=${encodeURIComponent(expr)}`)).result;
  return { ask, query, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

async function scrapeConfig({ metadata, spec }: WithSpec): Promise<object> {
  const { namespaceSelector, selector, podMetricsEndpoints } = podMonitorSpec.parse(spec);
  const [{ port, interval, params, honorLabels, relabelings, metricRelabelings }] =
    podMetricsEndpoints;
  const namespace = namespaceSelector?.matchNames[0] ?? metadata?.namespace ?? '';
  const pods = await api.list<V1Pod>(resources.pod, namespace, matching(selector.matchLabels));
  return {
    job_name: `${metadata?.namespace}/${metadata?.name}`,
    scrape_interval: interval,
    honor_labels: honorLabels,
    params,
    static_configs: pods.items.flatMap((pod) => targetsOf(pod, port)),
    relabel_configs: relabelings.map(relabelConfig),
    metric_relabel_configs: metricRelabelings.map(relabelConfig),
  };
}

function relabelConfig({ sourceLabels, targetLabel, ...same }: z.infer<typeof relabeling>): object {
  return { ...same, source_labels: sourceLabels, target_label: targetLabel };
}

function targetsOf({ metadata = {}, spec, status }: V1Pod, endpoint: string): readonly object[] {
  const discovered = Object.entries(metadata.labels ?? {}).map(
    ([key, value]) => [`__meta_kubernetes_pod_label_${key.replace(/\W/g, '_')}`, value] as const,
  );
  const ready = status?.conditions?.find(({ type }) => type === 'Ready')?.status ?? 'Unknown';
  return (spec?.containers ?? []).map(({ name: container, ports = [] }) => ({
    targets: ports
      .filter(({ name }) => name === endpoint)
      .map(({ containerPort }) => `${status?.podIP}:${containerPort}`),
    labels: {
      ...Object.fromEntries(discovered),
      __meta_kubernetes_pod_container_name: container,
      __meta_kubernetes_pod_ready: ready.toLowerCase(),
      namespace: metadata.namespace,
      pod: metadata.name,
      container,
      endpoint,
    },
  }));
}
