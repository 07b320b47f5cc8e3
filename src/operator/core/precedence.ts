/**
 * The order of the features' steps, where it matters. Sub-reconcilers are executed in this order,
 * and the conditions name the first that acts. Among requests of one rank (operations/request.ts)
 * the first gets the turn, and among blockers the first is reported. Within a row, the order of
 * the features in reconcile.ts decides.
 */
const precedence = [
  // The step ends an outage, or nothing else can work before it.
  'First',
  // A new template may be what a failed member lacks, and costs less than a new member.
  'Template',
  // Data is kept or adopted before anything could delete it, or start empty in its place.
  'Data',
  // A member on a dead node is rebuilt after one without data, because the node may return.
  'Node',
  // Services and policies exist before the pods that they expose or protect.
  'Network',
  // Certificates name the addresses of those Services.
  'Certificates',
  // The pod of a trial restore needs those selectors, policies and certificates.
  'Objects',
  // A pod that is held back may be what the quorum lacks.
  'Pods',
  'Default',
  // These members still serve, so they leave after those that a person or a deleted claim removes.
  'Leaving',
  // Volumes change slowly, and must not hide the other work in the conditions.
  'Volumes',
  // The cluster is as specified without these.
  'Optional',
  // A restore needs no quorum, so the wait for its trial comes before the wait for one.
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
