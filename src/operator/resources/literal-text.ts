import type { V1EnvVar } from '@kubernetes/client-node';

/**
 * Escapes a text for a container's arguments and variables. Kubelet replaces `$(NAME)` there with
 * the value of that variable, which may come from a Secret. It reads `$$` as one `$`, so the
 * escaped text arrives unchanged.
 */
export function literal(text: string): string {
  return text.replace(/\$(?=[$(])/g, () => '$$');
}

/** Undoes `literal`, as kubelet does. */
export function expanded(text: string): string {
  return text.replaceAll('$$', () => '$');
}

export function literalVariable(variable: V1EnvVar): V1EnvVar {
  return variable.value === undefined ? variable : { ...variable, value: literal(variable.value) };
}
