/**
 * An object store in memory, with the faults of a remote one.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import {
  assertName,
  type CallOptions,
  type ListOptions,
  type ObjectStore,
  requestTimeoutMs,
  type Space,
  type StoredObject,
  within,
} from "../objects/objects.ts";

type ObjectCall = Exclude<keyof ObjectStore, "url" | "close">;

/**
 * `lost` has its effect, and then fails like `down`. The others fail without an effect.
 */
export type ObjectFault = "down" | "refused" | "kept" | "full" | "lost";

const codes = {
  down: "DESTINATION_UNREACHABLE",
  lost: "DESTINATION_UNREACHABLE",
  refused: "DESTINATION_REFUSED",
  kept: "DESTINATION_DELETE_DENIED",
  full: "DESTINATION_FULL",
} as const;

export class MemoryObjects implements ObjectStore {
  readonly url = "memory";
  /** Tests may change it. */
  readonly objects: Map<string, Buffer>;
  /** Null: deleted objects are gone. An array collects them, like a bucket with versions. */
  versions: StoredObject[] | null = null;
  /** The storage classes of the objects that a lifecycle rule has archived. */
  readonly archives = new Map<string, string>();
  /** Changes each listing, as a service that deviates from S3 would. */
  distort: (listed: StoredObject[], prefix: string, after: string) => StoredObject[] = (all) => all;
  room: Space | null = null;
  /**
   * Runs before each call. A promise delays the call, which has its effect even if the caller has
   * given up by then.
   */
  fault: (call: ObjectCall, name: string) => ObjectFault | null | Promise<ObjectFault | null> =
    () => null;

  /** @param objects - Those of another store, for a second client with its own faults. */
  constructor(objects = new Map<string, Buffer>()) {
    this.objects = objects;
  }

  create(name: string, bytes: Uint8Array, options?: CallOptions): Promise<"created" | "exists"> {
    assertName(name);
    const copy = Buffer.from(bytes);
    return this.#call("create", name, options, () => {
      if (this.objects.has(name)) return "exists";
      this.objects.set(name, copy);
      return "created";
    });
  }

  get(name: string, options?: CallOptions): Promise<Buffer | null> {
    return this.#call("get", name, options, () => {
      const bytes = this.objects.get(name);
      if (bytes === undefined) return null;
      if (!this.archives.has(name)) return Buffer.from(bytes);
      throw new StrongroomError("BACKUP_OBJECT_ARCHIVED", name, { facts: { object: name } });
    });
  }

  list(prefix: string, options: ListOptions = {}): Promise<StoredObject[]> {
    const { after = "", limit } = options;
    return this.#call("list", prefix, options, () => {
      const listed = [...this.objects]
        .filter(([name]) => name.startsWith(prefix) && name > after)
        .map(([name, { length: bytes }]): StoredObject => {
          const archive = this.archives.get(name);
          return archive === undefined ? { name, bytes } : { name, bytes, archive };
        })
        .sort((a, b) => (a.name < b.name ? -1 : 1));
      return this.distort(listed, prefix, after).slice(0, limit);
    });
  }

  folders(prefix: string, options?: CallOptions): Promise<string[]> {
    return this.#call("folders", prefix, options, () => {
      // MinIO and SeaweedFS list a folder for as long as it has old versions.
      const names = [...this.objects.keys(), ...(this.versions ?? []).map(({ name }) => name)];
      const below = names.filter((name) => name.startsWith(prefix));
      const paths = below.map((name) => name.slice(prefix.length).split("/"));
      return [...new Set(paths.filter((path) => path.length > 1).map(([first]) => first))].sort();
    });
  }

  delete(name: string, options?: CallOptions): Promise<void> {
    return this.#call("delete", name, options, () => {
      const bytes = this.objects.get(name)?.length;
      if (bytes !== undefined) this.versions?.push({ name, bytes });
      this.objects.delete(name);
    });
  }

  oldVersions(prefix: string, options?: CallOptions): Promise<StoredObject[]> {
    return this.#call("oldVersions", prefix, options, () =>
      (this.versions ?? []).filter(({ name }) => name.startsWith(prefix)),
    );
  }

  space(directory: string, options?: CallOptions): Promise<Space | null> {
    return this.#call("space", directory, options, () => this.room);
  }

  close(): void {}

  #call<T>(call: ObjectCall, name: string, options: CallOptions | undefined, work: () => T) {
    return within({ ...options, url: this.url, ms: requestTimeoutMs() }, async () => {
      const fault = await this.fault(call, name);
      if (fault === null) return work();
      if (fault === "lost") work();
      throw new StrongroomError(codes[fault], this.url);
    });
  }
}
