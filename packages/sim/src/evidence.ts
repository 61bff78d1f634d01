// Counts what the checkers had to judge. A checker passes on an empty history, so a pass means nothing without its count.

export const EVIDENCE_KINDS = [
  'register operations',
  'operations after a recovery',
  'operations in revision order',
  'API calls',
  'watch events',
  'pairs of replicas',
  'expired leases',
  'expired keys',
  'locks and elections',
  'observed leaders',
  'grants to applications',
  'jobs',
  'increments',
  'denied calls',
  'revoked watches',
  'audited writes',
] as const;

export type EvidenceKind = (typeof EVIDENCE_KINDS)[number];
export type Evidence = Partial<Record<EvidenceKind, number>>;

/** Returns the kinds of which nothing was judged. */
export const missingFrom = (evidence: Readonly<Evidence>): EvidenceKind[] => EVIDENCE_KINDS.filter((kind) => !evidence[kind]);

export function addCounts<K extends string>(totals: Partial<Record<K, number>>, counts: Readonly<Partial<Record<K, number>>>): void {
  for (const [kind, count] of Object.entries(counts) as [K, number][]) totals[kind] = (totals[kind] ?? 0) + count;
}
