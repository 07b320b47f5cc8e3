import { type EtcdRole, readEtcdRole, roleResource } from '../../api/users/etcd-role.ts';
import { type EtcdUser, readEtcdUser, userResource } from '../../api/users/etcd-user.ts';
import { textsOf, validate } from '../../api/validate.ts';

export type Declared = EtcdRole | EtcdUser;

export type ParsedDeclared =
  | { readonly kind: 'declared'; readonly declared: Declared }
  | { readonly kind: 'refused'; readonly problems: readonly string[] };

/** Parses an EtcdRole or EtcdUser from a file; returns undefined for other kinds. */
export function parseDeclared(object: unknown): ParsedDeclared | undefined {
  const { kind, metadata, spec } = (object ?? {}) as Readonly<Record<string, unknown>>;
  const resource = [roleResource, userResource].find((one) => one.kind === kind);
  if (resource === undefined) return undefined;
  const { name } = (metadata ?? {}) as { readonly name?: unknown };
  const title = `${resource.kind} ${typeof name === 'string' ? name : ''}`.trim();
  const problems = [
    ...(typeof name === 'string' && name !== '' ? [] : ['metadata.name is required']),
    ...textsOf(validate(resource.spec, spec ?? {}, 'spec').findings, 'problem', 'doubt'),
  ].map((problem) => `${title}: ${problem}`);
  if (problems.length > 0) return { kind: 'refused', problems };
  const read = resource === roleResource ? readEtcdRole : readEtcdUser;
  return { kind: 'declared', declared: read(object as object) };
}
