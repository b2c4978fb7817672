/**
 * Translates the edits of a stream's records into Redis commands. The order matters: XCLAIM can
 * only make an existing entry pending, so entries are added first and removed last.
 * docs/formats/streams.md describes the records.
 * @module
 */
import type { Edit } from "../state/keyspace/slots/edits.ts";
import { EntryReader } from "../state/keyspace/streams/entry.ts";
import { type Group, groupsOf, unknownReads } from "../state/keyspace/streams/groups.ts";
import { idBytes, idText } from "../state/keyspace/streams/ids.ts";
import { section } from "../state/keyspace/streams/records.ts";
import type { Stream } from "../state/keyspace/streams/stream.ts";
import type { CommandWriter } from "./command-writer.ts";

/** The records of consumers and pending entries begin with the number of their group. */
const groupBytes = 4;
const int64Max = 2n ** 63n - 1n;

/**
 * True if XSETID may have changed the last id. The replica could then refuse an XADD or the final
 * XSETID. Every other command saves the header right before it adds an entry with the last id, or
 * after it has removed entries or added a group.
 */
function mayHaveSetId(edits: Iterable<Edit>): boolean {
  let lastId: Buffer | null = null;
  let expectedEntry: Buffer | null = null;
  let isSaveDue = false;
  for (const { change, place, name, value } of edits) {
    if (place === section.header) {
      if (expectedEntry !== null) return true;
      const id = value.subarray(0, idBytes);
      if (lastId === null ? !isSaveDue : !lastId.equals(id)) expectedEntry = id;
      lastId = id;
    } else if (place === section.entries && change === "insert") {
      if (expectedEntry === null || !expectedEntry.equals(name)) return true;
      expectedEntry = null;
    } else if (place === section.entries || (place === section.groups && change === "insert")) {
      if (expectedEntry !== null) return true;
      isSaveDue = true;
    }
  }
  return expectedEntry !== null;
}

class StreamEditor {
  private readonly out: CommandWriter;
  private readonly key: Buffer;
  private readonly stream: Stream;
  private readonly edits: Iterable<Edit>;
  private groupsByNumber: Map<number, Group> | null = null;
  private removedIds: Set<string> | null = null;

  constructor(out: CommandWriter, key: Buffer, stream: Stream, edits: Iterable<Edit>) {
    this.out = out;
    this.key = key;
    this.stream = stream;
    this.edits = edits;
  }

  private *editsOf(wanted: number): Generator<Edit> {
    for (const edit of this.edits) if (edit.place === wanted) yield edit;
  }

  /** Returns the group of a record, or undefined if that group has been destroyed. */
  private groupOf(record: Buffer): Group | undefined {
    this.groupsByNumber ??= new Map(groupsOf(this.stream).map((group) => [group.number, group]));
    return this.groupsByNumber.get(record.readUInt32BE(0));
  }

  /** @returns the number of entries. */
  addEntries(): number {
    let count = 0;
    for (const { change, name, value } of this.editsOf(section.entries)) {
      if (change !== "insert") continue;
      const reader = new EntryReader(value, 0);
      const words: (Buffer | string)[] = ["XADD", this.key, idText(name)];
      const add = (buffer: Buffer, start: number, end: number) =>
        words.push(buffer.subarray(start, end));
      for (let n = 0; n < reader.count; n++) reader.next(add);
      this.out.commandOf(words);
      count++;
    }
    return count;
  }

  changeMembers(): void {
    const { out, key } = this;
    for (const { change, name } of this.editsOf(section.groups)) {
      if (change === "insert") out.command("XGROUP", "CREATE", key, name, 0);
      if (change === "remove") out.command("XGROUP", "DESTROY", key, name);
    }
    for (const { change, name } of this.editsOf(section.consumers)) {
      const group = change === "replace" ? undefined : this.groupOf(name);
      if (group === undefined) continue;
      const action = change === "insert" ? "CREATECONSUMER" : "DELCONSUMER";
      out.command("XGROUP", action, key, group.name, name.subarray(groupBytes));
    }
  }

  /** @returns false if a pending entry has changed although the replica no longer has the entry. */
  changePending(): boolean {
    const { out, key, stream } = this;
    for (const { name } of this.editsOf(section.pending)) {
      const group = this.groupOf(name);
      if (group === undefined) continue;
      const id = name.subarray(groupBytes);
      const pending = group.pending(id);
      if (pending === null) {
        out.command("XACK", key, group.name, idText(id));
        continue;
      }
      if (!stream.has(id) && !this.isRemovedNow(id)) return false;
      const claim = ["XCLAIM", key, group.name, group.consumerName(pending.consumer), 0];
      const state = ["TIME", pending.deliveredMs, "RETRYCOUNT", String(pending.deliveries)];
      out.commandOf([...claim, idText(id), ...state, "FORCE", "JUSTID"]);
    }
    return true;
  }

  private isRemovedNow(id: Buffer): boolean {
    this.removedIds ??= new Set(this.editsOf(section.entries).map(({ name }) => idText(name)));
    return this.removedIds.has(idText(id));
  }

  removeEntries(): void {
    const { out, key, stream } = this;
    let firstId: Buffer | null = null;
    let isTrimmed = false;
    for (const { change, name } of this.editsOf(section.entries)) {
      if (change !== "remove") continue;
      firstId ??= stream.firstId;
      if (stream.length === 0 || name.compare(firstId) < 0) isTrimmed = true;
      else out.elements("XDEL", key, idText(name));
    }
    if (!isTrimmed) return;
    if (stream.length === 0) out.command("XTRIM", key, "MAXLEN", 0);
    else out.command("XTRIM", key, "MINID", idText(stream.firstId));
  }

  /**
   * @param added - The number of new entries, whose XADD has already updated the counters.
   * @returns false if the counters have values that XSETID refuses.
   */
  setCounters(added: number): boolean {
    if (this.editsOf(section.header).drop(added).next().done === true) return true;
    const { lastId, entriesAdded, maxDeletedId, length } = this.stream.header;
    if (entriesAdded < length || entriesAdded > int64Max) return false;
    if (lastId.compare(maxDeletedId) < 0) return false;
    const counters = ["ENTRIESADDED", String(entriesAdded), "MAXDELETEDID", idText(maxDeletedId)];
    this.out.command("XSETID", this.key, idText(lastId), ...counters);
    return true;
  }

  setPositions(): void {
    const changed = new Set<Group | undefined>();
    for (const { change, value } of this.editsOf(section.groups))
      if (change !== "remove") changed.add(this.groupOf(value));
    for (const group of changed) {
      if (group === undefined) continue;
      const { name, lastId, entriesRead } = group;
      const reads = String(entriesRead < 0n ? unknownReads : entriesRead);
      this.out.command("XGROUP", "SETID", this.key, name, idText(lastId), "ENTRIESREAD", reads);
    }
  }
}

/**
 * @param stream - The stream after all edits.
 * @returns false if the whole stream must be sent instead of the commands written so far.
 */
export function writeStreamEdits(
  out: CommandWriter,
  key: Buffer,
  stream: Stream,
  edits: Iterable<Edit>,
): boolean {
  if (mayHaveSetId(edits)) return false;
  const editor = new StreamEditor(out, key, stream, edits);
  const added = editor.addEntries();
  editor.changeMembers();
  if (!editor.changePending()) return false;
  editor.removeEntries();
  if (!editor.setCounters(added)) return false;
  editor.setPositions();
  return true;
}
