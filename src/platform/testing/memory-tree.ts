/**
 * The names of MemoryDisk: the durable ones, and later operations. Only fsync of a directory makes
 * operations on its entries durable. A crash keeps none of the others, all, only the last, or
 * those up to some point, as a journal does.
 * @module
 */
import { dirname } from "node:path";
import { type CrashVariant, MemoryInode } from "./memory-inode.ts";

export type Entry = MemoryInode | "directory";

interface Operation {
  /** The directory whose sync makes the operation durable. For a move, the target directory. */
  readonly directory: string;
  readonly remove: string | null;
  readonly add: string | null;
  readonly entry: Entry | null;
  durable: boolean;
}

function applyTo(names: Map<string, Entry>, operation: Operation): void {
  if (operation.remove !== null) names.delete(operation.remove);
  if (operation.add !== null && operation.entry !== null) names.set(operation.add, operation.entry);
}

export class MemoryTree {
  #base = new Map<string, Entry>([["/", "directory"]]);
  readonly names = new Map<string, Entry>([["/", "directory"]]);
  #operations: Operation[] = [];

  add(path: string, entry: Entry): void {
    this.#do({ directory: dirname(path), remove: null, add: path, entry, durable: false });
  }

  remove(path: string): void {
    const entry = null;
    this.#do({ directory: dirname(path), remove: path, add: null, entry, durable: false });
  }

  move(from: string, to: string): void {
    const entry = this.names.get(from)!;
    this.#do({ directory: dirname(to), remove: from, add: to, entry, durable: false });
  }

  #do(operation: Operation): void {
    applyTo(this.names, operation);
    this.#operations.push(operation);
  }

  sync(directory: string): void {
    for (const operation of this.#operations)
      if (operation.directory === directory) operation.durable = true;
    let settled = 0;
    while (this.#operations[settled]?.durable === true)
      applyTo(this.#base, this.#operations[settled++]!);
    this.#operations.splice(0, settled);
  }

  /** The tree in its state after a crash, with file contents. */
  afterCrash(variant: CrashVariant, choose: () => number): MemoryTree {
    const names = new Map(this.#base);
    const share = variant.kind === "kept" ? 1 : variant.kind === "torn" ? choose() : 0;
    const kept = Math.round(share * this.#operations.length);
    this.#operations.forEach((operation, at) => {
      const overtakes = variant.kind === "last-name" && at === this.#operations.length - 1;
      if (operation.durable || at < kept || overtakes) applyTo(names, operation);
    });
    const tree = new MemoryTree();
    const inodes = new Map<MemoryInode, MemoryInode>();
    for (const path of [...names.keys()].sort()) {
      // If the name of a directory is lost, its entries are lost, too.
      if (path !== "/" && tree.names.get(dirname(path)) !== "directory") continue;
      const entry = names.get(path)!;
      if (entry !== "directory" && !inodes.has(entry))
        inodes.set(entry, entry.afterCrash(variant, choose));
      const found = entry === "directory" ? entry : inodes.get(entry)!;
      tree.names.set(path, found);
      tree.#base.set(path, found);
    }
    return tree;
  }

  /** Bytes of all files. A file with several names counts once. */
  bytes(): number {
    let sum = 0;
    for (const entry of new Set(this.names.values()))
      if (entry instanceof MemoryInode) sum += entry.length;
    return sum;
  }
}
