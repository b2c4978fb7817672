/**
 * Checks that a procedure syncs what it writes, in the right order, and reports a sync that fails.
 * @module
 */
import { crc32 } from "node:zlib";
import { expect, vi } from "vitest";
import type { Operation } from "./memory-disk.ts";
import { MemoryDisk } from "./memory-disk.ts";

interface Progress {
  /** The last number that the procedure has passed to `acknowledge`, or 0. */
  readonly acknowledged: number;
  readonly isDone: boolean;
}

interface Procedure {
  /** The initial state. Each run gets a copy, in which everything is durable. */
  readonly disk: MemoryDisk;
  run(disk: MemoryDisk, acknowledge: (count: number) => void): unknown;
  /** Throws unless `found` is an acceptable state after a power failure. */
  check(found: MemoryDisk, progress: Progress): unknown;
  /** Restricts the faults to some operations, because a whole node performs too many. */
  readonly at?: (operation: Operation, path: string) => boolean;
  /** True if a second run must complete a run that has failed. */
  readonly isRepeatable?: boolean;
}

const fates = ["dropped", "kept", "contents", "last-name"] as const;

/** A disk with these files. A path that ends with a slash is a directory. */
export function diskOf(files: Readonly<Record<string, string>>): MemoryDisk {
  const disk = new MemoryDisk();
  for (const [path, text] of Object.entries(files)) {
    disk.makeDirectory(path.slice(0, path.lastIndexOf("/") + 1));
    if (!path.endsWith("/")) disk.replaceFile(path, Buffer.from(text));
  }
  return disk;
}

/** Leaves a directory as a process does that is killed before it has synced the parent. */
export function makeUnsyncedDirectory(disk: MemoryDisk, path: string): void {
  using _ = vi.spyOn(disk, "syncDirectory").mockReturnValue();
  disk.makeDirectory(path);
}

/** The contents of a file, or null if it does not exist. */
export function textAt(disk: MemoryDisk, path: string): string | null {
  return disk.status(path) === null ? null : disk.readFile(path).toString("latin1");
}

async function judge({ check }: Procedure, found: MemoryDisk, progress: Progress, when: string) {
  try {
    await check(found, progress);
  } catch (cause) {
    throw new Error(`wrong state after ${when}: ${(cause as Error).message}`, { cause });
  }
}

/** Cuts the power after each operation and at the end, with each fate of the unsynced changes. */
export async function checkPowerCuts(procedure: Procedure): Promise<void> {
  const { at = () => true } = procedure;
  const disk = procedure.disk.fork({ kind: "kept" });
  const progress = { acknowledged: 0, isDone: false };
  /** A state that recurs is checked only at its last occurrence, which has promised the most. */
  const states = new Map<string, [MemoryDisk, Progress, string]>();
  const cut = (when: string): void => {
    for (const kind of fates) {
      const found = disk.fork({ kind });
      const files = [...found.contents()].map(([path, bytes]) => [path, crc32(bytes)]);
      const name = `${progress.isDone ? kind : ""} ${files}`;
      states.set(name, [found, { ...progress }, `a power cut (${kind}) at ${when}`]);
    }
  };
  const step = disk.step.bind(disk);
  disk.step = (operation, path, ...effects) => {
    step(operation, path, ...effects);
    if (at(operation, path)) cut(`operation ${disk.operations}, ${operation} ${path}`);
  };
  await procedure.run(disk, (count) => {
    progress.acknowledged = count;
    cut(`acknowledgment ${count}`);
  });
  disk.step = step;
  progress.isDone = true;
  cut("the end");
  for (const state of states.values()) await judge(procedure, ...state);
}

/** @returns false if the procedure has fewer than `nth` such operations. */
async function checkFailure(procedure: Procedure, operation: Operation, nth: number) {
  const { at = () => true } = procedure;
  const disk = procedure.disk.fork({ kind: "kept" });
  const progress = { acknowledged: 0, isDone: false };
  const paths: string[] = [];
  disk.fail(operation, "EIO", 1, (path) => at(operation, path) && paths.push(path) === nth);
  const run = async (): Promise<void> => {
    await procedure.run(disk, (acknowledged) => Object.assign(progress, { acknowledged }));
    progress.isDone = true;
  };
  await run().catch((error) => {
    if (paths.length < nth) throw error;
  });
  if (paths.length < nth) return false;
  const when = `a failure of ${operation} ${nth}, ${paths.at(-1)}`;
  expect(progress.isDone, `success despite ${when}`).toBe(false);
  if (procedure.isRepeatable) await run();
  await judge(procedure, disk.fork({ kind: "dropped" }), progress, when);
  return true;
}

/** Like `checkPowerCuts`. Then each sync and rename fails in turn, and the procedure must throw. */
export async function checkDurability(procedure: Procedure): Promise<void> {
  await checkPowerCuts(procedure);
  for (const operation of ["sync", "syncDirectory", "rename"] as const)
    for (let nth = 1; await checkFailure(procedure, operation, nth); nth++);
}

/** For a procedure that replaces one file: it is old or complete, and complete at the end. */
export function checkReplacement(path: string, complete: RegExp, run: Procedure["run"]) {
  return checkDurability({
    disk: diskOf({ [path]: "old" }),
    run,
    check(found, { isDone }) {
      if (isDone || textAt(found, path) !== "old") expect(textAt(found, path)).toMatch(complete);
    },
    isRepeatable: true,
  });
}
