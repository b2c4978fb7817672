/**
 * Lets a synchronous parser read its files through the Volumes port. A configuration names further
 * files, so they are not known in advance. The parser therefore runs again after each file that it
 * lacked has been fetched, until it asks for no new one.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import type { BlockingFiles, FileContents, Volumes } from "../../base/ports.ts";

const notFetched = new Error("the file has not been fetched yet");

/**
 * @param parse - Must be safe to repeat, and must not keep the bytes, which are zeroed afterwards.
 * @throws VOLUME_STALLED, even if `parse` would ignore an unreadable file; the errors of `parse`.
 */
export async function withFetchedFiles<T>(
  volumes: Volumes,
  parse: (files: BlockingFiles) => T,
): Promise<T> {
  const fetched = new Map<string, PromiseSettledResult<FileContents | string[]>>();
  const lacking = new Map<string, () => Promise<FileContents | string[]>>();
  const take = <R extends FileContents | string[]>(key: string, fetch: () => Promise<R>): R => {
    const found = fetched.get(key);
    if (found === undefined) lacking.set(key, fetch);
    if (found?.status !== "fulfilled") throw found?.reason ?? notFetched;
    return found.value as R;
  };
  const files: BlockingFiles = {
    read: (path, options) =>
      take(JSON.stringify([path, options]), () => volumes.read(path, options)),
    glob: (pattern) => take(JSON.stringify(pattern), () => volumes.glob(pattern)),
  };
  try {
    for (; ; lacking.clear()) {
      const [outcome] = await Promise.allSettled([Promise.try(parse, files)]);
      if (lacking.size === 0 && outcome.status === "rejected") throw outcome.reason;
      if (lacking.size === 0 && outcome.status === "fulfilled") return outcome.value;
      for (const [key, fetch] of lacking) {
        const [found] = await Promise.allSettled([fetch()]);
        if (found.status === "rejected" && isStrongroomError(found.reason)) throw found.reason;
        fetched.set(key, found);
      }
    }
  } finally {
    for (const found of fetched.values())
      if (found.status === "fulfilled" && "bytes" in found.value) found.value.bytes.fill(0);
  }
}
