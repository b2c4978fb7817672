/**
 * Decides when a base backup is due, and which base backups are still needed.
 * @module
 */
import type { BasePlace, Gap } from "../../formats/backup/content.ts";

/** The approximate maximum amount of log that a restore replays. */
const replayBytesMax = 2 ** 30;
/** The backup's own entries, and entries that only record the time, stay below this size. */
const idleBytesMax = 16 << 10;
const intervalMs = { min: 1000, busy: 3_600_000, idle: 86_400_000 } as const;

/**
 * Old bases can be deleted only after a new one, so a short `keepMs` also makes bases more
 * frequent.
 * @param bytes - The size of the entries after the newest base.
 */
export function isBaseDue(ageMs: number, bytes: number, keepMs: number): boolean {
  const usualMs = bytes > idleBytesMax ? intervalMs.busy : intervalMs.idle;
  const dueMs = Math.max(intervalMs.min, Math.min(usualMs, keepMs / 4));
  return bytes >= replayBytesMax || ageMs >= dueMs;
}

interface Kept {
  readonly bases: readonly BasePlace[];
  readonly gaps: readonly Gap[];
}

/**
 * Omits the oldest bases that are not needed to restore `fromMs` or any later time.
 * @param basesMin - The number of bases that are always kept, at least 1.
 */
export function keptFrom({ bases, gaps }: Kept, fromMs: number, basesMin: number): Kept {
  const isOver = (next: BasePlace): boolean =>
    next.timeMs <= fromMs ||
    gaps.some(({ from, to }) => to.index === next.index && from.timeMs < fromMs);
  let first = 0;
  while (first < bases.length - basesMin && isOver(bases[first + 1])) first++;
  const kept = bases.slice(first);
  return { bases: kept, gaps: gaps.filter(({ to }) => to.index > (kept[0]?.index ?? 0)) };
}
