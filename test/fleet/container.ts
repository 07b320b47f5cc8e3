/** What the stand-in kubelets run: a real member's process, or a stand-in for one. */
import type { V1Pod } from '@kubernetes/client-node';

export interface Container {
  readonly isRunning: boolean;
  readonly isReady: boolean;
  readonly restarts: number;
  /** Ends it gracefully. */
  stop(): Promise<void>;
  kill(): void;
}

export type ContainerStart = {
  readonly pod: V1Pod;
  readonly address: string;
  /** The container's arguments, with its variables filled in. */
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** Resolves to the files of a mounted Secret; rejects while it does not exist. */
  readonly secret: (name: string) => Promise<Readonly<Record<string, string>>>;
  /** Its state has changed. */
  readonly onChange: () => void;
};

export function commandOf({ metadata, spec }: V1Pod): Pick<ContainerStart, 'args' | 'env'> {
  const [container] = spec?.containers ?? [];
  const variables = (container?.env ?? []).map(({ name, value, valueFrom }) => {
    const key = /^metadata\.annotations\['(.*)'\]$/.exec(valueFrom?.fieldRef?.fieldPath ?? '')?.[1];
    if (valueFrom && key === undefined) throw new Error(`no stand-in knows the source of ${name}`);
    return [name, value ?? metadata?.annotations?.[key ?? ''] ?? ''] as const;
  });
  const env = Object.fromEntries(variables);
  const words = [...(container?.command ?? []).slice(1), ...(container?.args ?? [])];
  const args = words.map((word) =>
    word.replace(/\$\((\w+)\)/g, (whole, name: string) => env[name] ?? whole),
  );
  return { args, env };
}

export function flagIn(args: readonly string[], name: string): string {
  return args.find((one) => one.startsWith(`--${name}=`))?.slice(name.length + 3) ?? '';
}

/** The container's mounts, each with the Secret or the claim behind it. */
export function mountsOf({ spec }: V1Pod) {
  return (spec?.containers[0]?.volumeMounts ?? []).map(({ name, mountPath: path }) => {
    const volume = spec?.volumes?.find((one) => one.name === name);
    const claim = volume?.persistentVolumeClaim?.claimName;
    return { name, path, secret: volume?.secret?.secretName, claim };
  });
}
