/**
 * The port for the destination of a backup: named objects that are created once and never changed.
 * A name consists of parts separated by `/`. No part is empty or begins with a dot.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { abortable, withTimeout } from "../../base/timeout.ts";
import { keepAliveScheduler } from "../process/scheduler.ts";

/** The destination is not trusted, so readers limit the size of the objects that they load. */
export const objectBytesMax = 256 * 1024 * 1024;

export interface StoredObject {
  /** The whole name, including the prefix of the listing. */
  readonly name: string;
  readonly bytes: number;
  /** The storage class, if the object is in an archive from which `get` cannot read it. */
  readonly archive?: string;
}

export interface CallOptions {
  /** Aborts the call with DESTINATION_UNREACHABLE. Each call also has its own timeout. */
  readonly signal?: AbortSignal;
}

export interface ListOptions extends CallOptions {
  /** Lists only names that sort after this one. */
  readonly after?: string;
  /** Default: all. */
  readonly limit?: number;
  /** Called regularly during a listing, which can take long even for a low `limit`. */
  readonly progressed?: () => void;
}

export interface VersionOptions extends CallOptions {
  /** The names of folders whose objects may be left out, because listing them takes too long. */
  readonly skipped?: readonly string[];
}

export interface Space {
  readonly freeBytes: number;
  readonly volumeBytes: number;
  /** True if the objects use space on the same volume as the given directory. */
  readonly sameVolume: boolean;
}

/**
 * `create` is never retried. All calls may throw DESTINATION_UNREACHABLE, DESTINATION_REFUSED,
 * DESTINATION_UNTRUSTED and DESTINATION_DRIVER_MISSING.
 */
export interface ObjectStore {
  /** Used in messages. It does not contain any secrets. */
  readonly url: string;
  /**
   * Stores an object durably, unless the name already exists. Readers never see a partial object.
   * @param bytes - Must not change until the call completes.
   * @throws DESTINATION_UNREACHABLE: the object may exist, or may appear later. DESTINATION_FULL.
   */
  create(name: string, bytes: Uint8Array, options?: CallOptions): Promise<"created" | "exists">;
  /** @returns null if there is no such object. @throws BACKUP_OBJECT_ARCHIVED. */
  get(name: string, options?: CallOptions): Promise<Buffer | null>;
  /** The objects whose names begin with `prefix`, at any depth, in ascending order of names. */
  list(prefix: string, options?: ListOptions): Promise<StoredObject[]>;
  /**
   * Returns the sorted next components of the names below `prefix`, for names that have further
   * components. A bucket with versions may also return a folder whose objects have been deleted.
   * @param prefix - Must be empty or end with `/`.
   */
  folders(prefix: string, options?: CallOptions): Promise<string[]>;
  /** Succeeds even if there is no such object. @throws DESTINATION_DELETE_DENIED. */
  delete(name: string, options?: CallOptions): Promise<void>;
  /** Deleted or replaced objects that a versioned bucket still holds. */
  oldVersions(prefix: string, options?: VersionOptions): Promise<StoredObject[]>;
  /** @returns null if the destination does not report this. */
  space(directory: string, options?: CallOptions): Promise<Space | null>;
  close(): void;
}

export function assertName(name: string): void {
  assert(/^[\w-][\w.-]*(\/[\w-][\w.-]*)*$/.test(name), "invalid object name");
}

/** Time allowed for a response, plus the transfer of `bytes` at 32 kB/s. */
export const requestTimeoutMs = (bytes = 0): number => 20_000 + Math.ceil(bytes / 32);

/**
 * Gives up on `work` after `ms`, or when the caller aborts, even if `work` ignores its signal.
 * @param work - If it calls `progressed` in time, it gets another `ms`.
 * @throws DESTINATION_UNREACHABLE in either case.
 */
export async function within<T>(
  { url, ms, signal }: CallOptions & { readonly url: string; readonly ms: number },
  work: (signal: AbortSignal, progressed: () => void) => Promise<T>,
): Promise<T> {
  const request = new AbortController();
  const giveUp = (): never => {
    request.abort();
    throw new StrongroomError("DESTINATION_UNREACHABLE", `${url}: no answer in time`);
  };
  if (signal?.aborted) giveUp();
  let hasProgressed = false;
  const progressed = (): void => {
    hasProgressed = true;
  };
  const running = abortable(work(request.signal, progressed), signal);
  const answer = async (): Promise<T> => {
    hasProgressed = false;
    return withTimeout(keepAliveScheduler, ms, running, () =>
      hasProgressed ? answer() : giveUp(),
    );
  };
  return answer().catch((error) => (signal?.aborted ? giveUp() : Promise.reject(error)));
}

/**
 * Like `within`, for work on a store where each response counts as progress, and so does reading a
 * directory. No fixed time suffices for a slow destination, or for a backup that keeps growing.
 */
export function withinAnswer<T>(
  store: ObjectStore,
  ms: number,
  work: (store: ObjectStore, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return within({ url: store.url, ms }, (signal, progressed) => {
    const noted = <R>(call: Promise<R>): Promise<R> =>
      call.then((result) => {
        progressed();
        return result;
      });
    const watched: ObjectStore = {
      ...appendOnly(store),
      create: (...all) => noted(store.create(...all)),
      get: (...all) => noted(store.get(...all)),
      list: (prefix, options) => noted(store.list(prefix, { ...options, progressed })),
      folders: (...all) => noted(store.folders(...all)),
      delete: (...all) => noted(store.delete(...all)),
    };
    return work(watched, signal);
  });
}

/**
 * Checks that a second `create` of a name fails. Some services ignore the condition, and two
 * writers would then overwrite each other's objects.
 * @param name - An otherwise unused name. The object is deleted afterwards, if permitted.
 * @throws DESTINATION_UNSUITABLE.
 */
export async function checkCreateOnce(
  store: ObjectStore,
  name: string,
  options: CallOptions = {},
): Promise<void> {
  await store.create(name, Buffer.of(1), options);
  const second = await store.create(name, Buffer.of(2), options);
  await store.delete(name, options).catch((error: unknown) => {
    if (!isStrongroomError(error, "DESTINATION_DELETE_DENIED")) throw error;
  });
  if (second !== "exists") throw new StrongroomError("DESTINATION_UNSUITABLE", store.url);
}

/** A read-only view of a store. Its `create` and `delete` always throw. */
export function readOnly(store: ObjectStore): ObjectStore {
  const refuse = async (): Promise<never> => {
    throw new StrongroomError("DESTINATION_REFUSED", "this command may only read");
  };
  return { ...appendOnly(store), create: refuse, delete: refuse };
}

/** A view of a store whose `delete` always throws DESTINATION_DELETE_DENIED. */
export function appendOnly(store: ObjectStore): ObjectStore {
  return {
    url: store.url,
    create: (name, bytes, options) => store.create(name, bytes, options),
    delete: async (name) => {
      const detail = `${store.url}/${name}: the node runs with --backup-append-only`;
      throw new StrongroomError("DESTINATION_DELETE_DENIED", detail);
    },
    get: (name, options) => store.get(name, options),
    list: (prefix, options) => store.list(prefix, options),
    folders: (prefix, options) => store.folders(prefix, options),
    oldVersions: (prefix, options) => store.oldVersions(prefix, options),
    space: (directory, options) => store.space(directory, options),
    close: () => store.close(),
  };
}
