/**
 * With label tracking, an Argo CD Application claims every object without an owner whose label
 * app.kubernetes.io/instance has its name. Claims and passwords are such objects. These options
 * keep Argo CD from deleting them, and from staying OutOfSync because Git lacks them.
 */
const argoOptions = {
  'argocd.argoproj.io/sync-options': ['Prune=false', 'Delete=false'],
  'argocd.argoproj.io/compare-options': ['IgnoreExtraneous'],
};

type Annotations = Readonly<Record<string, string>>;

/** The annotations to write over `present`. A user's own option, such as Prune=confirm, stays. */
export function pruneProtection(present: Annotations = {}): Annotations {
  const changed = Object.entries(argoOptions).flatMap(([key, wanted]) => {
    const given = present[key]?.split(',').filter((option) => option !== '') ?? [];
    const missing = wanted.filter((option) => !given.map(nameOf).includes(nameOf(option)));
    return missing.length === 0 ? [] : [[key, [...given, ...missing].join(',')] as const];
  });
  return Object.fromEntries(changed);
}

function nameOf(option: string): string {
  return option.replace(/=.*/, '').trim();
}
