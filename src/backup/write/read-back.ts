/**
 * Reads a base backup back from the destination. Hazard: an erasure can delete all older bases
 * immediately, so if the new one were corrupted, nothing could be restored.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { BasePlace } from "../../formats/backup/content.ts";
import { objectName, recordName, type TimelineName } from "../../formats/backup/names.ts";
import { openPart } from "../../formats/backup/part.ts";
import { type Reader, readRecord } from "./writer-epochs.ts";

/**
 * Decrypts its writer epoch, its record and all its parts. @throws BACKUP_OBJECT_*, DESTINATION_*,
 * KEK_*.
 */
export async function readBack(
  reader: Reader,
  timeline: TimelineName,
  base: BasePlace,
): Promise<void> {
  const { objects, primitives, signal } = reader;
  await readRecord(reader, timeline, base.writerEpoch);
  const { content } = await readRecord(reader, timeline, base.record);
  if (content.kind !== "base")
    throw new StrongroomError("BACKUP_OBJECT_DAMAGED", recordName(timeline, base.record));
  for (const part of content.segments.flatMap(({ parts }) => parts)) {
    const name = objectName(timeline, "data", part);
    const object = await objects.get(name, { signal });
    if (object === null) throw new StrongroomError("BACKUP_OBJECT_MISSING", name);
    openPart(primitives, part, object, name);
  }
}
