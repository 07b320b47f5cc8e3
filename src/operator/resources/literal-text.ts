import type { V1EnvVar } from '@kubernetes/client-node';

/**
 * Kubelet replaces `$(NAME)` in a container's arguments and variables with the value of that
 * variable, which may come from a Secret. It reads `$$` as one `$`, so this text arrives unchanged.
 */
export function literal(text: string): string {
  return text.replace(/\$(?=[$(])/g, () => '$$');
}

/** What the process gets of a text from `literal`. */
export function expanded(text: string): string {
  return text.replaceAll('$$', () => '$');
}

export function literalVariable(variable: V1EnvVar): V1EnvVar {
  return variable.value === undefined ? variable : { ...variable, value: literal(variable.value) };
}
