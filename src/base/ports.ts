/**
 * Interfaces for clocks, randomness and files. Code that must be deterministic, or tested with
 * faults, takes them as parameters. `platform` implements them on Node; tests implement them in
 * memory.
 * @module
 */

export interface Clock {
  /** Wall-clock time in milliseconds since 1970. It may jump. */
  nowMs(): number;
  /** Monotonic time in fractional milliseconds, for measuring durations. */
  monotonicMs(): number;
  /** Milliseconds since the machine booted, including sleep. Resolution: 10 ms. */
  sinceBootMs(): number;
}

/** Secrets that are shown to different parties, or outlive each other, need different purposes. */
type SecretPurpose =
  | "kek"
  | "kek-check"
  | `${"storage" | "log" | "index" | "peer" | "unencrypted-index"}-key`
  | "authority"
  | "certificate-key"
  | "backup-key"
  | "part-key"
  | "part-nonces"
  | "scratch-key"
  | "admin-token"
  | "read-token"
  | `console-${"link" | "session" | "path" | "handle"}`
  | "access-key"
  | "ticket-key"
  | "password"
  | "hash-seed";

/** Cryptographically secure random bytes, each time in a new, unshared buffer. */
export interface Random {
  /**
   * Bytes that anyone may see, such as salts and ids.
   * @param inputs - May be secret. If their concatenations differ, so do the results, even if the
   *   generator repeats itself.
   */
  public(length: number, ...inputs: readonly Uint8Array[]): Buffer;
  /** Bytes that are unrelated to those of `public` and other purposes, even in that case. */
  secret(length: number, purpose: SecretPurpose): Buffer;
}

export interface Scheduler {
  /** Resolves after other pending event loop work has run. */
  yieldNow(): Promise<void>;
  /**
   * Resolves after about `ms` milliseconds. Does not keep the process alive.
   * @param signal - Aborting it cancels the timer, and the promise rejects with its reason.
   */
  delay(ms: number, signal?: AbortSignal): Promise<void>;
}

/** The location of a byte in a file. `fd` is -1 if there is no file. */
export interface WatchdogMark {
  readonly fd: number;
  readonly position: number;
  readonly value: number;
}

/** The number of 32-bit words that name the main thread's work. The first one is its kind. */
export const workWords = 3;
/** The first kind of work that is not a log entry's own, even if it runs inside one. */
export const nestedWorkKindMin = 2;
/** The watchdog's explanation in case the process dies now. */
export const watchdogFinding = { none: 0, stuck: 1, memory: 2 } as const;

/** Attributes the continuations of a promise to the work that has created it. */
export interface PromiseOwners<Owner = unknown> {
  /** The owner of new promises, or null for none. */
  readonly owner: Owner | null;
  /** Called before a continuation. @returns the argument for `leave`, which follows it. */
  resume(owner: Owner): number;
  leave(outer: number): void;
}

export interface WatchedWork {
  /** Shared memory with the `workWords`. */
  readonly words: Int32Array;
  readonly owners: PromiseOwners;
  /** An existing file. */
  readonly path: string;
  /** Receives a word with a `watchdogFinding`, followed by the words of the suspected work. */
  readonly findingAt: number;
  /** Receives a nonzero byte if the process dies of a signal such as SIGSEGV or SIGABRT. */
  readonly signalAt: number;
  /** The resident size that the settings account for. Growth beyond it is a finding. */
  readonly expectedBytes: () => number;
}

/** How often something has happened, and how long it has taken in all. */
export interface Timings {
  readonly count: number;
  readonly totalMs: number;
}

/** Terminates the process when its main thread is stuck. Limits are in milliseconds of CPU time. */
export interface Watchdog {
  /** Sets the limit for one turn of the event loop outside of entries. Initially Infinity. */
  limitTurns(cpuMsMax: number): void;
  /** Starts recording evidence of why the process dies. Call it once. @throws system errors. */
  watch?(work: WatchedWork): void;
  /** By how much the watchdog's own thread, which mostly sleeps, has woken up late so far. */
  lateWakeUps?(): Timings;
  /** Restarts the timer for the current event loop turn or entry. */
  noteProgress?(): void;
  /** @param mark - Written and synced before the process is terminated during this entry. */
  beginEntry(index: number, cpuMsMax: number, mark: WatchdogMark): void;
  /** Does not return if the watchdog has tripped. Afterwards it cannot trip for the entry. */
  endEntry(): void;
  /** Terminates the process immediately, so that its supervisor restarts it. */
  kill(): void;
}

export interface OpenOptions {
  /**
   * With `read` and `write`, the file must exist. With `create`, it must not exist (O_EXCL, mode
   * 0600).
   */
  readonly mode: "read" | "create" | "write";
  /** Request O_DIRECT. `DiskFile.direct` says whether the file system granted it. */
  readonly direct?: boolean;
  /** Every write is durable when it returns (O_DSYNC). */
  readonly dsync?: boolean;
}

/**
 * An open file. A write either completes fully or throws. With `direct`, positions and lengths are
 * multiples of 4096 and buffers are page-aligned (see `Disk.alignedBuffer`).
 */
export interface DiskFile {
  readonly path: string;
  readonly direct: boolean;
  /** The file descriptor for native batch reads, or -1 if there is none, as in tests. */
  readonly fd: number;
  /**
   * Reads at `position` until `target` is full or the file ends. Returns the number of bytes read.
   */
  read(target: Uint8Array, position: number): number;
  /**
   * Fills `target` if the page cache holds all of it. Returns false if the read would block or
   * fail, in which case the caller should use `read`. A disk that cannot determine this simply
   * performs the read.
   */
  readCached(target: Uint8Array, position: number): boolean;
  /**
   * Loads a range into the page cache on another thread, which never writes a log. The file must
   * stay open until `done` runs, in a later tick. `isWhole` is false after an error or a short
   * read.
   */
  loadAsync(position: number, length: number, done: (isWhole: boolean) => void): void;
  /**
   * Loads a range into the page cache with sequential reads. It is not useful for `direct` files,
   * whose reads bypass the page cache.
   */
  warm(position: number, length: number): void;
  write(data: Uint8Array, position: number): void;
  writeAsync(data: Uint8Array, position: number, done: (error: Error | null) => void): void;
  /**
   * Calls fdatasync. After a failure the writer must stop, because it is unknown which data is
   * durable.
   */
  sync(): void;
  syncAsync(done: (error: Error | null) => void): void;
  truncate(bytes: number): void;
  size(): number;
  close(): void;
}

/** Number of integers in one row of `Disk.readMany`. */
export const readRow = 5;

export interface FileStatus {
  readonly kind: "file" | "directory" | "other";
  readonly bytes: number;
  /** Permission bits. */
  readonly mode: number;
  /** Number of hard links. */
  readonly links: number;
  /** Identifies the file system. Absent if the disk does not report it. */
  readonly device?: number;
  /** Set if its owner is neither this user nor root. */
  readonly isForeign?: true;
}

/**
 * Files and directories. Creates directories with mode 0700 and files with mode 0600. Throws Node's
 * errors, with `code`.
 */
/** An exclusive lock on a file, held by this process. */
export interface FileLock {
  /** True if `lock` created the file. */
  readonly made: boolean;
  release(): void;
  /**
   * Deletes the lock file and releases the lock. A process that is waiting for the lock creates a
   * new file.
   */
  remove(): void;
}

export interface Disk {
  /** Maximum number of descriptors (files and sockets) that the process may open, or Infinity. */
  readonly descriptorsMax: number;
  open(path: string, options: OpenOptions): DiskFile;
  /**
   * Creates a file (0600) that has no name until `link` is called, and so does not outlive a killed
   * process. Returns null, or is absent, where that is not supported.
   * @param unused - A free name in the file's directory, which is used briefly for an empty file.
   */
  createUnnamed?(unused: string): { readonly file: DiskFile; link(path: string): void } | null;
  /**
   * Reads row n of `rows` from `files[n]` into `target`, for all n below `count`. A row has
   * `readRow` integers: `room, at, length, position, result`. The disk may overwrite `room`. It
   * sets `result` to `length` if `readCached` would succeed; after any other result, read the row
   * alone.
   */
  readMany(files: readonly DiskFile[], target: Uint8Array, rows: Uint32Array, count: number): void;
  /** Returns the sorted names in a directory, or [] if it does not exist. */
  list(directory: string): string[];
  status(path: string): FileStatus | null;
  /** The absolute path with symbolic links resolved. Parts that do not exist stay as they are. */
  realPath(path: string): string;
  /** Durably creates a directory and its missing parents. One that exists is not synced again. */
  makeDirectory(path: string): void;
  rename(from: string, to: string): void;
  unlink(path: string): void;
  /** Removes an empty directory. Throws if it is not empty. */
  removeDirectory(path: string): void;
  /**
   * Deletes a file asynchronously. It first truncates the file step by step, because freeing a
   * large file at once delays durable writes of other files. The first 4 KiB stay until the end,
   * because a crash may leave the file in place. The file must no longer be read. A file with other
   * hard links is not truncated.
   */
  unlinkInPieces(path: string): Promise<void>;
  link(from: string, to: string): void;
  /**
   * Syncs a directory, which makes its entries durable. Throws if the file system does not support
   * it.
   */
  syncDirectory(directory: string): void;
  readFile(path: string): Buffer;
  /**
   * Atomically replaces a file. It writes `<path>.tmp` (with O_EXCL, after removing a stale one),
   * syncs it, renames it, and syncs the directory.
   */
  replaceFile(path: string, data: Uint8Array): void;
  /** Like `replaceFile`, but asynchronous. Calls for the same path must not overlap. */
  replaceFileAsync(path: string, data: Uint8Array): Promise<void>;
  /**
   * Appends to the file that currently has this name, and creates it (0600) if it does not exist.
   * Other processes may append to the same file.
   * @param sync - Makes the whole file durable, and also its name if the directory is readable.
   */
  appendAsync(path: string, data: Uint8Array, sync?: "sync"): Promise<void>;
  /**
   * Writes the beginning of a file in place, and syncs its data. It creates the file (0600) if it
   * does not exist. This costs the disk less than `replaceFileAsync`, but is not atomic.
   */
  overwriteAsync(path: string, data: Uint8Array): Promise<void>;
  /**
   * Takes an exclusive flock on a file. The kernel releases it when the process ends. Returns null
   * if another process holds it.
   * @param mode - With `existing`, the file is not created and may be read-only.
   */
  lock(path: string, mode?: "existing"): FileLock | null;
  /**
   * Maps the first bytes of a file into memory. Storing to that memory writes to the file without a
   * system call. Returns null if the disk cannot map files.
   */
  map(file: DiskFile, bytes: number): Buffer | null;
  /** Page-aligned, zeroed memory outside the JavaScript heap. Worker threads can share it. */
  alignedBuffer(bytes: number): Buffer;
  /**
   * Returns the whole pages of a buffer to the system immediately. Without this, shared memory
   * would stay allocated until each thread has collected its garbage. The contents must no longer
   * be used. Returns false if it must wait for the garbage collector.
   */
  releasePages(buffer: Buffer): boolean;
  freeBytes(directory: string): number;
  /** Size of the volume that contains the directory. */
  volumeBytes(directory: string): number;
}

/** The status of an opened file, from which its reader decides whether to trust it. */
export interface ReadStatus {
  readonly regular: boolean;
  /** The permission bits, including setuid, setgid and the sticky bit. */
  readonly mode: number;
  /** True if the owner is this process's user or root. */
  readonly ownerTrusted: boolean;
  /**
   * True if the file's group is trusted to read it, because either root owns the file and chose the
   * group, or this process is in the group. Kubernetes (`fsGroup`) and systemd (`LoadCredential`)
   * create such files.
   */
  readonly groupTrusted: boolean;
  readonly bytes: number;
}

export interface FileContents {
  readonly status: ReadStatus;
  /** The only copy. The caller zeroes a secret, even if it rejects the file. */
  readonly bytes: Buffer;
}

export interface ReadOptions {
  /** A larger file is not read, and yields no bytes. By default, over 64 MiB is EFBIG. */
  readonly bytesMax?: number;
  /** Neither waits for a pipe or a device, nor reads it. */
  readonly isRegularOnly?: boolean;
  /** Replaces the path in VOLUME_STALLED and in the alarm. */
  readonly subject?: string;
}

export interface Place {
  /** The path with symbolic links resolved. */
  readonly path: string;
  /** Undefined if unknown. */
  readonly device: number | undefined;
}

/**
 * The files that an operator names outside the data and state directories. Their volumes may hang,
 * so no method blocks. Each one rejects with Node's errors, or with VOLUME_STALLED after five
 * seconds without an answer.
 */
export interface Volumes {
  /** The paths whose volumes are not answering. Reading this makes no system call. */
  readonly stalled: readonly string[];
  read(path: string, options?: ReadOptions): Promise<FileContents>;
  /** The names of the regular files in a directory, including symbolic links to such files. */
  list(directory: string): Promise<string[]>;
  /** The sorted paths that match a pattern with wildcards. */
  glob(pattern: string): Promise<string[]>;
  /** A path that does not exist is on the file system of its nearest existing ancestor. */
  locate(path: string): Promise<Place>;
  /** True for a file, and for a directory with an entry whose name has this prefix. */
  holdsFiles(path: string, prefix: string): Promise<boolean>;
  /**
   * Like `Disk.replaceFile`. After VOLUME_STALLED the file keeps its contents, unless the volume
   * stopped answering during or after the final rename.
   */
  replace(path: string, data: Uint8Array): Promise<void>;
}

/**
 * The files of a synchronous parser. They come straight from the disk before a node has started,
 * and from `withFetchedFiles` afterwards.
 */
export interface BlockingFiles {
  read(path: string, options?: ReadOptions): FileContents;
  glob(pattern: string): string[];
}
