/**
 * The order of the features' steps, where it matters. Sub-reconcilers, which are the steps that
 * disturb no member, are executed in this order, and the conditions name the first that acts. Among
 * requests of the same rank (operations/request.ts), the first request runs. Among blockers, which
 * name a problem that keeps a wait from ending, the first is reported. Steps with the same `order`
 * follow the order of the features in reconcile.ts.
 */
const precedence = [
  // The step ends an outage, or no other step can work until it is done.
  'First',
  // A new template (image, options and pod settings) may fix a failed member, and costs less than
  // replacing the member.
  'Template',
  // Data is kept or adopted before anything could delete it, or start empty in its place.
  'Data',
  // A member on a dead node is replaced later than a member without data, because the node may
  // return.
  'Node',
  // Services and policies exist before the pods that they expose or protect.
  'Network',
  // Certificates name the addresses of those Services.
  'Certificates',
  // The pod of a trial restore needs those selectors, policies and certificates.
  'Objects',
  // A pod that its scheduling gate holds back may be what the quorum lacks.
  'Pods',
  'Default',
  // Moves of members that still serve. They come after the removal of members that a person has
  // asked to replace, or whose claim was deleted.
  'Leaving',
  // Volumes change slowly, and must not hide the other work in the conditions.
  'Volumes',
  // The cluster matches its spec even without these steps.
  'Optional',
  // A restore needs no quorum, so the wait for its trial is reported before the wait for a quorum.
  'Trial',
  // An unhealthy member may be the cause of the waits and refusals below.
  'Health',
  'Last',
] as const;

export type Ordered = { readonly order?: (typeof precedence)[number] };

export function inOrder<Step extends Ordered>(steps: readonly Step[]): readonly Step[] {
  const placeOf = ({ order = 'Default' }: Ordered): number => precedence.indexOf(order);
  return steps.toSorted((a, b) => placeOf(a) - placeOf(b));
}
