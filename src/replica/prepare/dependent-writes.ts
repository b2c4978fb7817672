/**
 * Finds the writes whose pages may depend on changes that their dry run does not see, and has the
 * pages of their collections checked (page-check.ts). A command is treated as dependent unless it
 * is known to be independent, so a new command is covered without a declaration.
 * @module
 */
import { Queue } from "../../base/queue.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import type { Pending } from "../../state/keyspace/dry-run/renamed.ts";
import type { PageCheck } from "./page-check.ts";

/**
 * Commands in these groups locate their pages from their arguments, or read either all pages or
 * none.
 */
const independentGroups = new Set(["generic", "string", "bitmap", "hyperloglog", "hash"]);
const collectionsMax = 100_000;

/** The sequence numbers of the last writes to a collection, or -1 if there were none. */
interface Writes {
  any: number;
  notAppending: number;
}

interface PendingWait {
  readonly write: number;
  readonly keys: readonly Buffer[];
}

export class DependentWrites {
  private readonly pages: PageCheck;
  private readonly pending: Pending;
  /** Keyed by collection id. */
  private readonly submitted = new Map<string, Writes>();
  /** The collections that the current request uses, and whether each has only been appended to. */
  private readonly requested = new Map<string, boolean>();
  private readonly waits = new Queue<PendingWait>();
  /** Copies of the keys of the request's blocking command. */
  private wait: Buffer[] | null = null;
  private commands = 0;
  /** The number of keys of the current command, and the roots that may have pages on disk. */
  private keys = 0;
  private readonly roots: number[] = [];

  constructor(pages: PageCheck, pending: Pending) {
    this.pages = pages;
    this.pending = pending;
  }

  beginRequest(): void {
    this.commands = 0;
    this.wait = null;
    if (this.requested.size > 0) this.requested.clear();
  }

  beginCommand(): void {
    this.commands++;
    this.keys = 0;
    if (this.roots.length > 0) this.roots.length = 0;
  }

  /** Records that the command uses a key. */
  usesKey(): void {
    this.keys++;
  }

  /** Records that this key is a collection that may have pages on disk. @param root - Its entry. */
  usesPages(root: number): void {
    this.roots.push(root);
  }

  /**
   * Call after all of the command's keys have been looked up.
   * @param isAwaited - True if clients are blocked on one of the keys.
   * @throws StrongroomError if the command may reach a page that cannot be read.
   */
  endCommand(spec: CommandSpec, parsed: unknown, isAwaited: boolean): void {
    if (spec.waits !== undefined)
      this.noteWait(spec.waits.keys(parsed), spec.waits.target?.(parsed));
    if (this.roots.length === 0) return;
    const { moves, pages } = spec.preload;
    // These deliver a collection to waiting clients without reading it, and those have no dry run.
    const isMoving = moves === "new-name" || moves === "databases";
    const servesWaiters = isMoving && (isAwaited || this.pendingWaits.length > 0);
    const isIndependent = independentGroups.has(spec.group ?? "") || pages === "named";
    const isAppending = spec.preload.appends?.(parsed) === true;
    // A change to one key can determine what a command does with the others.
    const followsOtherKeys = this.keys > 1 && (this.commands > 1 || this.pending.writes > 0);
    const isUnforeseen = spec.runsScripts || spec.waits?.target !== undefined || pages === "random";
    for (const root of this.roots) {
      const id = this.pages.idOf(root);
      const isDependent = isUnforeseen || followsOtherKeys || this.follows(id, isAppending);
      if (servesWaiters || (isDependent && !isIndependent)) this.pages.check(root);
      this.requested.set(id, isAppending && this.requested.get(id) !== false);
    }
  }

  /** The blocking commands in flight. They may be waiting when the next write is applied. */
  get pendingWaits(): Queue<PendingWait> {
    const { waits, pending } = this;
    while ((waits.first?.write ?? Infinity) < pending.written - pending.writes) waits.shift();
    return waits;
  }

  private noteWait(keys: readonly Buffer[], target: Buffer | undefined): void {
    const all = target === undefined ? keys : [...keys, target];
    this.wait = all.map((key) => Buffer.from(key));
  }

  /**
   * True if a pending change to the collection can cause the command to access a different page.
   */
  private follows(id: string, isAppending: boolean): boolean {
    const onlyAppended = this.requested.get(id);
    if (onlyAppended !== undefined && !(onlyAppended && isAppending)) return true;
    const last = this.submitted.get(id);
    const { written, writes } = this.pending;
    return last !== undefined && (isAppending ? last.notAppending : last.any) >= written - writes;
  }

  /** Records that the request will be the next write. */
  accept(): void {
    const { submitted, requested } = this;
    const { written, writes } = this.pending;
    if (this.wait !== null) this.pendingWaits.push({ write: written, keys: this.wait });
    if (requested.size === 0) return;
    if (writes === 0) submitted.clear();
    else if (submitted.size > collectionsMax + 2 * writes)
      for (const [id, { any }] of submitted) if (any < written - writes) submitted.delete(id);
    for (const [id, onlyAppended] of requested) {
      const notAppending = onlyAppended ? (submitted.get(id)?.notAppending ?? -1) : written;
      submitted.set(id, { any: written, notAppending });
    }
  }
}
