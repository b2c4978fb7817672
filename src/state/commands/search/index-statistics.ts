/**
 * The figures that FT.INFO reports, for one group or for a whole cluster.
 * @module
 */
import type { IndexHandle } from "../../search/api.ts";
import type { BitSet } from "../../search/structures/bit-set.ts";

type Count =
  ("documents" | "ids" | "terms" | "postings" | "failures" | "cursors") | ("bytes" | "vectorBytes");

export interface IndexStatistics {
  /** For a cluster these are sums, so a term counts once for each group that has it. */
  readonly counts: Readonly<Record<Count, number>>;
  readonly lastFailure: { readonly key: string; readonly reason: string } | null;
  readonly isDiscarded: boolean;
  readonly isSuspended: boolean;
  readonly isBuilding: boolean;
  /** For a cluster, that of the slowest group. */
  readonly progress: number;
  readonly uses: number;
}

/** @param ownedSlots - See `IndexView.ownedSlots`. */
export function statisticsOf(handle: IndexHandle, ownedSlots: Uint8Array | null): IndexStatistics {
  const { index, progress, isSuspended = false } = handle.status();
  const fields = index?.schema.fields.map((field) => index.of(field)) ?? [];
  const sum = (of: (field: (typeof fields)[number]) => number | undefined): number =>
    fields.reduce((total, field) => total + (of(field) ?? 0), 0);
  const count = (docs: BitSet | undefined): number =>
    (ownedSlots && docs ? index?.documents.inSlots(docs, ownedSlots) : docs)?.count() ?? 0;
  const failure = index?.lastFailure;
  const key = failure && index.documents.keys.strings.text(failure.doc);
  return {
    counts: {
      documents: count(index?.documents.searchable),
      ids: index?.documents.keys.ids.end ?? 0,
      terms: sum(({ inverted }) => (inverted?.sequences ? inverted.terms.ids.size : 0)),
      postings: sum(({ inverted }) => inverted?.postingCount),
      failures: count(index?.failed),
      cursors: handle.cursors.size,
      bytes: index?.memory.bytes ?? 0,
      vectorBytes: sum(({ vectors }) => vectors?.bytes),
    },
    lastFailure: failure ? { key: key as string, reason: failure.reason } : null,
    isDiscarded: index === null,
    isSuspended,
    isBuilding: index !== null && progress < 1,
    progress,
    uses: handle.uses,
  };
}

export function combineStatistics(one: IndexStatistics, other: IndexStatistics): IndexStatistics {
  const counts = { ...one.counts };
  for (const name of Object.keys(counts) as Count[]) counts[name] += other.counts[name];
  return {
    counts,
    lastFailure: one.lastFailure ?? other.lastFailure,
    isDiscarded: one.isDiscarded || other.isDiscarded,
    isSuspended: one.isSuspended || other.isSuspended,
    isBuilding: one.isBuilding || other.isBuilding,
    progress: Math.min(one.progress, other.progress),
    uses: Math.max(one.uses, other.uses),
  };
}
