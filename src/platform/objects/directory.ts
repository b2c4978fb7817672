/**
 * Objects as files below a directory. The volume may hang, so every call runs on a volume thread.
 * `volumes/object-calls.ts` describes the files.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { systemRandom } from "../crypto/random.ts";
import type { Directory } from "../volumes/object-calls.ts";
import type { CallRules, VolumeThreads } from "../volumes/threads.ts";
import { asBuffer, systemVolumes } from "../volumes/volumes.ts";
import {
  assertName,
  type CallOptions,
  type ListOptions,
  type ObjectStore,
  objectBytesMax,
  requestTimeoutMs,
  type Space,
  type StoredObject,
  within,
} from "./objects.ts";

const sweepEveryMs = 600_000;
/** One call can sync while another one writes. */
const slots = 2;

export class DirectoryObjects implements ObjectStore {
  /** The absolute path. */
  readonly url: string;
  readonly #threads: VolumeThreads;
  #first: Directory["first"] = null;
  #sweptMs = Number.NEGATIVE_INFINITY;

  constructor(path: string, threads = systemVolumes.threads) {
    this.url = path;
    this.#threads = threads;
  }

  async create(name: string, bytes: Uint8Array, options?: CallOptions) {
    assertName(name);
    const names = { name, temporary: systemRandom.public(12).toString("hex") };
    const { outcome } = await this.#call(requestTimeoutMs(bytes.length), options, (rules) =>
      this.#threads.run(rules, "createObject", this.#forWriting(), names, bytes),
    );
    return outcome;
  }

  async get(name: string, options?: CallOptions): Promise<Buffer | null> {
    assertName(name);
    const { bytes } = await this.#call(requestTimeoutMs(8 << 20), options, (rules) =>
      this.#threads.run(rules, "getObject", this.#forReading(), name, objectBytesMax),
    );
    return bytes && asBuffer(bytes);
  }

  async list(prefix: string, options: ListOptions = {}): Promise<StoredObject[]> {
    const { after = "", limit = Number.POSITIVE_INFINITY } = options;
    const { found } = await this.#call(requestTimeoutMs(), options, (rules, extend) => {
      const progressed = (): void => {
        extend();
        options.progressed?.();
      };
      const wanted = { prefix, after, limit };
      return this.#threads.run({ ...rules, progressed }, "listObjects", this.#forReading(), wanted);
    });
    return found;
  }

  async folders(prefix: string, options?: CallOptions): Promise<string[]> {
    const { names } = await this.#call(requestTimeoutMs(), options, (rules) =>
      this.#threads.run(rules, "listFolders", this.#forReading(), prefix),
    );
    return names;
  }

  async delete(name: string, options?: CallOptions): Promise<void> {
    assertName(name);
    await this.#call(requestTimeoutMs(), options, (rules) =>
      this.#threads.run(rules, "deleteObject", this.#forWriting(), name),
    );
  }

  /** A directory keeps none, but the caller learns whether it is reachable. */
  async oldVersions(_prefix: string, options?: CallOptions): Promise<StoredObject[]> {
    await this.space(this.url, options);
    return [];
  }

  async space(directory: string, options?: CallOptions): Promise<Space> {
    const { space } = await this.#call(requestTimeoutMs(), options, (rules) =>
      this.#threads.run(rules, "objectSpace", this.#forReading(), directory),
    );
    return space;
  }

  close(): void {}

  #forReading(): Directory {
    return { url: this.url, first: this.#first, sweeps: false };
  }

  #forWriting(): Directory {
    const sweeps = performance.now() - this.#sweptMs >= sweepEveryMs;
    if (sweeps) this.#sweptMs = performance.now();
    return { ...this.#forReading(), sweeps };
  }

  /** @param work - Calling `extend` restarts the timeout. */
  #call<T extends Pick<Directory, "first">>(
    ms: number,
    options: CallOptions | undefined,
    work: (rules: CallRules, extend: () => void) => Promise<T>,
  ): Promise<T> {
    return within({ ...options, url: this.url, ms }, async (signal, extend) => {
      try {
        const rules = { subject: this.url, slots, stalledAfterMs: requestTimeoutMs(), signal };
        const result = await work(rules, extend);
        this.#first ??= result.first;
        return result;
      } catch (error) {
        throw failureOf(error, this.url);
      }
    });
  }
}

function failureOf(error: unknown, root: string): unknown {
  if (isStrongroomError(error, "VOLUME_STALLED"))
    return new StrongroomError("DESTINATION_UNREACHABLE", error.detail, { cause: error });
  const { code, path, syscall } = Object(error) as NodeJS.ErrnoException;
  if (syscall === undefined || code === undefined) return error;
  const place = path === undefined || path.startsWith("/proc/self/") ? root : path;
  const failure = (kind: "FULL" | "UNSUITABLE" | "REFUSED" | "UNREACHABLE") =>
    new StrongroomError(`DESTINATION_${kind}`, `${syscall} ${place}: ${code}`, { cause: error });
  if (["ENOSPC", "EDQUOT"].includes(code)) return failure("FULL");
  if (syscall === "link" && ["EPERM", "ENOTSUP", "ENOSYS", "EXDEV"].includes(code))
    return failure("UNSUITABLE");
  const refused = ["EACCES", "EPERM", "EROFS", "ENOTDIR", "EEXIST", "EISDIR", "ELOOP"];
  return failure(refused.includes(code) ? "REFUSED" : "UNREACHABLE");
}
