/**
 * Writes the store from a base backup, with only a few parts in memory at a time. The segments are
 * first downloaded into a separate directory, so that a retried restore does not have to fetch them
 * again.
 * @module
 */
import { dirname } from "node:path";
import { promisify } from "node:util";
import { detachBuffer } from "../../base/bytes.ts";
import type { Disk } from "../../base/ports.ts";
import type { Base, BaseSegment } from "../../formats/backup/content.ts";
import { manifestPath, segmentPath } from "../../storage/store/segments/format/file-names.ts";
import { inOrder } from "./source.ts";
import { partsAhead, type TimelineReader } from "./timeline.ts";

/** The size of the store in a base backup. */
export function bytesOfBase({ segments }: Base): number {
  return segments.flatMap(({ parts }) => parts).reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Parts have random ids, so the name identifies the same content in every base backup. */
function downloadName({ source }: TimelineReader, { parts }: BaseSegment): string {
  const ids = parts.map(({ id, bytes }) => `${id} ${bytes}`).join();
  return source.primitives.sha256(Buffer.from(ids)).toString("hex");
}

const bytesOf = ({ parts }: BaseSegment): number => parts.reduce((sum, one) => sum + one.bytes, 0);

/**
 * Downloads the segments of a base backup that are not already in `folder` from an earlier attempt.
 * A file gets its final name once it is complete and durable. Files for other segments are deleted.
 * @throws BACKUP_OBJECT_*, DESTINATION_*, RESTORE_INTERRUPTED, and disk errors.
 */
export async function downloadBase(
  reader: TimelineReader,
  base: Base,
  disk: Disk,
  folder: string,
): Promise<void> {
  const { source, name } = reader;
  const missing = new Map(base.segments.map((one) => [downloadName(reader, one), one]));
  const total = bytesOfBase(base);
  let done = 0;
  disk.makeDirectory(folder);
  for (const name of disk.list(folder)) {
    const segment = missing.get(name);
    const status = disk.status(`${folder}/${name}`);
    if (segment !== undefined && status?.kind === "file" && status.bytes === bytesOf(segment)) {
      missing.delete(name);
      done += status.bytes;
    } else disk.unlink(`${folder}/${name}`);
  }
  const all = [...missing.values()].flatMap(({ parts }) => parts);
  await using texts = inOrder(all, partsAhead, (part) => reader.part("data", part));
  for (const [complete, { parts }] of missing) {
    const file = disk.open(`${folder}/partial`, { mode: "create" });
    try {
      let at = 0;
      for (const { bytes } of parts) {
        const text = (await texts.next()).value as Buffer;
        await promisify(file.writeAsync).call(file, text, at);
        detachBuffer(text);
        at += bytes;
        done += bytes;
        source.progress(`group ${name.group}: copying the base`, done / total);
      }
      await promisify(file.syncAsync).call(file);
    } finally {
      file.close();
    }
    disk.rename(`${folder}/partial`, `${folder}/${complete}`);
  }
}

/** Writes the store in `directory`. The downloads in `folder` are kept for another attempt. */
export async function writeBaseFiles(
  reader: TimelineReader,
  base: Base,
  disk: Disk,
  { folder, directory }: { readonly folder: string; readonly directory: string },
): Promise<void> {
  await downloadBase(reader, base, disk, folder);
  disk.makeDirectory(directory);
  for (const segment of base.segments) {
    const from = `${folder}/${downloadName(reader, segment)}`;
    try {
      disk.link(from, segmentPath(directory, segment.number));
    } catch (error) {
      // An export may go to a file system without hard links.
      if (!["EPERM", "ENOTSUP", "ENOSYS"].includes(Object(error).code)) throw error;
      disk.rename(from, segmentPath(directory, segment.number));
    }
  }
  disk.replaceFile(manifestPath(directory), base.manifest);
  disk.syncDirectory(dirname(directory));
}
