/**
 * Hard links to the store's files after a flush. They preserve the segments of a base backup while
 * the node continues to write and compact.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { hasFeature } from "../../base/feature-level.ts";
import { emptyFolder } from "../../cluster/repair/snapshot/files.ts";
import { removeFolder } from "../../cluster/repair/snapshot/send.ts";
import { controlTables, keyringKey } from "../../control/records.ts";
import type { Point, RowList } from "../../formats/backup/content.ts";
import { folders } from "../../replica/files/data-directory.ts";
import { segmentPath } from "../../storage/store/segments/format/file-names.ts";
import type { ManifestSegment } from "../../storage/store/segments/format/manifest.ts";
import type { VerifiedSegment } from "../../storage/store/segments/recovery/verified-copy.ts";
import type { BackupReplica } from "../backup-replica.ts";
import type { Scope } from "./context.ts";
import { wallTimeOf } from "./wall-time.ts";

/** Larger settings are left out, because many operations read the record of a base. */
const settingBytesMax = 8 << 20;

/** The state that the links preserve. */
export interface LinkedState extends Point {
  readonly logDigest: Uint8Array;
  readonly slotRows: RowList;
  readonly settingRows: RowList | null;
  readonly featureLevel: number;
  readonly manifest: Buffer;
  readonly segments: readonly ManifestSegment[];
}

/**
 * After each entry, records the values that a base backup stores. The flush determines which are
 * used.
 */
function watchRows(replica: BackupReplica) {
  const { engine, machine, control } = replica;
  const seen: { index: number; text: string; slotRows: RowList; featureLevel: number }[] = [];
  const note = (): void => {
    const values = { slotRows: [...engine.slots.rows], featureLevel: control.featureLevel };
    const text = JSON.stringify(values);
    if (text !== seen.at(-1)?.text) seen.push({ index: machine.appliedIndex, text, ...values });
  };
  note();
  return {
    at: (index: number) => seen.findLast((one) => one.index <= index) ?? seen[0],
    end: replica.afterEntry(note),
  };
}

/** The settings are too large to copy after each entry, so this undoes later changes instead. */
function watchSettings({ databases: { users }, machine }: BackupReplica) {
  const replaced: { afterIndex: number; name: string; text: string }[] = [];
  const at = (index: number): RowList | null => {
    const rows = new Map(users.all);
    for (const { afterIndex, name, text } of replaced.toReversed())
      if (afterIndex >= index) rows.set(name, text);
    const list = [...rows].filter(([, text]) => text !== "");
    const bytes = list.reduce((sum, [name, text]) => sum + name.length + text.length, 0);
    return bytes > settingBytesMax ? null : list;
  };
  const end = users.beforeChange((name, text) => {
    replaced.push({ afterIndex: machine.appliedIndex, name, text });
  });
  return { at, end };
}

/** True while old control records still contain wrapped copies of a retired key. */
export function holdsRetiredWrappedKeys({ control, store }: BackupReplica): boolean {
  const retired = [...control.keys.values()].filter(({ state }) => state === "retired");
  const rows = retired.map(({ id }) => ({ table: controlTables.keyring, key: keyringKey(id) }));
  return rows.length > 0 && store.compactor.olderControls(rows).length > 0;
}

let attempts = 0;

export class Links {
  private readonly replica: BackupReplica;
  private readonly parent: string;
  private readonly directory: string;

  constructor(replica: BackupReplica) {
    this.replica = replica;
    this.parent = `${replica.node.options.dataDir}/${folders.snapshot}`;
    this.directory = `${this.parent}/backup-${++attempts}`;
  }

  /** @throws BACKUP_BASE_WAITS, NODE_HALTED, STORE_*. */
  async make(scope: Scope): Promise<LinkedState> {
    const { replica, directory } = this;
    const { node, flusher, store } = replica;
    const { disk } = node;
    const beganMs = scope.timeMs;
    const rows = watchRows(replica);
    const settings = watchSettings(replica);
    try {
      await scope.abortable(flusher.flush());
      // No writer epoch would reveal that the base backup contains the key.
      if (holdsRetiredWrappedKeys(replica)) throw new StrongroomError("BACKUP_BASE_WAITS");
      for (const path of [this.parent, directory])
        if (disk.status(path) === null) disk.makeDirectory(path);
      const { appliedIndex: index, logDigest, commitTs } = await store.linkFiles(directory);
      scope.signal.throwIfAborted();
      const { bytes: manifest, state } = store.readManifest(directory);
      const { slotRows, featureLevel } = rows.at(index);
      // The store may already have a segment that a version for the lower level cannot restore.
      if (featureLevel !== replica.control.featureLevel)
        throw new StrongroomError("BACKUP_BASE_WAITS", "it is being restarted");
      const timeMs = Math.max(beganMs, wallTimeOf(replica, Number(commitTs >> 16n)));
      const segments = disk.list(directory).filter((name) => name.endsWith(".segment"));
      await emptyFolder(node, directory, new Set(segments));
      scope.signal.throwIfAborted();
      return {
        index,
        timeMs,
        logDigest,
        slotRows,
        settingRows: hasFeature(featureLevel, "settings-in-bases") ? settings.at(index) : null,
        featureLevel,
        manifest,
        segments: state.segments,
      };
    } finally {
      rows.end();
      settings.end();
    }
  }

  open(segment: ManifestSegment): VerifiedSegment {
    return this.replica.store.openLinked(this.directory, segment);
  }

  /** True if only the link keeps the segment on disk. */
  isDead(segment: number): boolean {
    return !this.replica.store.hasSegment(segment);
  }

  /** Removes the link of a segment that is no longer needed. */
  async drop(segment: number): Promise<void> {
    await this.replica.node.disk.unlinkInPieces(segmentPath(this.directory, segment));
  }

  async remove(): Promise<void> {
    const { disk } = this.replica.node;
    await emptyFolder(this.replica.node, this.directory);
    removeFolder(disk, this.directory);
    if (disk.list(this.parent).length === 0) removeFolder(disk, this.parent);
  }
}
