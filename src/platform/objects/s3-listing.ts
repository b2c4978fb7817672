/**
 * Checks the pages of an S3 listing against what the request has asked for. Hazard: the SDK takes
 * any response with the status 200 for a listing, and callers take a name that it lacks for an
 * object that does not exist. Amazon S3 API Reference: ListObjectsV2, ListObjectVersions.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { StoredObject } from "./objects.ts";

/** GetObject fails for these classes with InvalidObjectState. All others can be read at once. */
const archives = ["GLACIER", "DEEP_ARCHIVE"];

interface Entry {
  readonly Key?: string | undefined;
  readonly Size?: number | undefined;
  readonly StorageClass?: string | undefined;
}

/** The objects below `path + prefix`, with names that are relative to `path`. */
export function objectsIn(
  entries: readonly Entry[] | undefined,
  path: string,
  prefix: string,
): StoredObject[] {
  return (entries ?? []).flatMap(({ Key = "", Size = 0, StorageClass = "" }) => {
    // Some tools create an empty object for each folder.
    if (!Key.startsWith(path + prefix) || Key.endsWith("/")) return [];
    const object = { name: Key.slice(path.length), bytes: Size };
    return archives.includes(StorageClass) ? { ...object, archive: StorageClass } : object;
  });
}

/**
 * @param next - What the page says about the beginning of the next one.
 * @throws DESTINATION_UNREACHABLE unless the page is the last one, or leads to the next.
 */
export function requireWhole(
  isTruncated: boolean | undefined,
  next: string | undefined,
  what: string,
): void {
  if (isTruncated === false || (isTruncated === true && next)) return;
  throw new StrongroomError("DESTINATION_UNREACHABLE", `${what}: the response is no whole listing`);
}

/**
 * The newest record is the first name in its folder. Services that keep objects as files may order
 * folders, and names of different lengths, in their own way, on which nothing depends.
 * @throws DESTINATION_UNSUITABLE.
 */
export function requireAscending(objects: readonly StoredObject[], url: string): void {
  const folderOf = (name: string): string => name.slice(0, name.lastIndexOf("/") + 1);
  for (let at = 1; at < objects.length; at++) {
    const { name: before } = objects[at - 1];
    const { name } = objects[at];
    if (name >= before || name.length !== before.length || folderOf(name) !== folderOf(before))
      continue;
    throw new StrongroomError("DESTINATION_UNSUITABLE", `${url} does not list names in order`);
  }
}
