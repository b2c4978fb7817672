/**
 * Finds the stored settings at the end of a timeline, without a store. From feature level 6, each
 * base backup lists them, so only the entries after the newest one are read. An older backup is
 * read from the restored state onward.
 * @module
 */
import type { BasePlace } from "../../formats/backup/content.ts";
import { userRules } from "../../state/commands/server/user-rules.ts";
import type { RowChange } from "../../state/keyspace/stored-rows.ts";
import { CommandReader } from "./commands.ts";
import { historyAfter } from "./history.ts";
import type { Overview } from "./overview.ts";
import { checkSignal, orCorruption } from "./source.ts";

interface SettingsAt {
  /** The rows are those after this entry. */
  readonly index: number;
  readonly rows: ReadonlyMap<string, string>;
}

class SettingsWalk {
  readonly rows: Map<string, string>;
  index: number;
  hasGap = false;
  private readonly overview: Overview;
  private readonly firstIndex: number;

  constructor(overview: Overview, { index, rows }: SettingsAt) {
    this.overview = overview;
    this.rows = new Map(rows);
    this.index = index;
    this.firstIndex = index;
  }

  private apply(changes: readonly RowChange[]): void {
    const { rows } = this;
    const hasConflict = changes.some(({ name, from }) => (rows.get(name) ?? "") !== from);
    // After a gap, the rows are outdated, so a write that expects others may still have succeeded.
    if (hasConflict && !this.hasGap) return;
    for (const { name, to } of changes)
      if (to === "") rows.delete(name);
      else rows.set(name, to);
  }

  /** Reads up to the next gap. @throws BACKUP_OBJECT_*, KEK_*, DESTINATION_*. */
  async readAfter(base: BasePlace): Promise<void> {
    const { reader, head } = this.overview;
    const { source, name } = reader;
    const step = `group ${name.group}: finding later revocations`;
    const total = head.content.lastIndex - this.firstIndex;
    using commands = new CommandReader(source.primitives, head.header.database);
    this.hasGap ||= base.index > this.index;
    for await (const batch of historyAfter(reader, base, head.header.number)) {
      checkSignal(source);
      commands.enter(batch);
      for (const { index, entry } of batch.entries) {
        if (index <= this.index || batch.dropped.has(index)) continue;
        commands.read(entry, (code, _, args) => {
          if (code === userRules.code) this.apply(userRules.parse(args));
        });
      }
      this.index = Math.max(this.index, batch.lastIndex);
      source.progress(step, (this.index - this.firstIndex) / total);
    }
  }
}

/**
 * Warns if entries are missing, because they may have revoked something.
 * @throws KEK_*, DESTINATION_*, RESTORE_INTERRUPTED.
 */
export async function lastSettings(
  overview: Overview,
  restored: SettingsAt,
): Promise<SettingsAt["rows"]> {
  const { reader, head, base: newest } = overview;
  const bases = newest?.bases ?? [];
  const newestIndex = bases.at(-1)?.index ?? 0;
  const start =
    newest?.settingRows && newestIndex > restored.index
      ? { index: newestIndex, rows: new Map(newest.settingRows) }
      : restored;
  const walk = new SettingsWalk(overview, start);
  const endIndex = Math.max(head.content.lastIndex, newestIndex);
  const first = bases.findLastIndex(({ index }) => index <= start.index);
  // Reading ends at a gap or a corrupted record, and resumes at the next base backup.
  for (const [nth, base] of bases.entries()) {
    const isDue = nth === first || (nth > first && base.index >= walk.index);
    if (isDue && walk.index < endIndex) await orCorruption(walk.readAfter(base));
  }
  if (walk.hasGap || walk.index < endIndex)
    reader.source.warn(
      `group ${reader.name.group}: some later entries are missing from the backup, so a login ` +
        "that they revoked may work again; check ACL LIST before you let clients in",
    );
  return walk.rows;
}
