/**
 * Knows exactly which of the keys that this node's clients watch have changed, by Redis's
 * definition of a change. This is not replicated state: the log entry of a transaction has
 * conditions that cover only the writes which were still pending when it was proposed. Hazard:
 * applications take an aborted EXEC as proof of another client's write, so an uncertain answer must
 * be an error. See docs/design/commands.md#watch.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { absentOrdinal, type Watch } from "../../formats/codec/batch.ts";
import { transactionRefused } from "../../state/commands/errors.ts";
import { slotOf } from "../../state/commands/slot.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import { existsByIndex } from "../../state/keyspace/removal.ts";
import { flag } from "../../state/keyspace/resident/entries.ts";
import type { WatchObserver } from "../../state/keyspace/resident/ports.ts";
import { type ResidentSet, typeStream } from "../../state/keyspace/resident/resident.ts";
import type { StateMachine } from "../../state/machine/machine.ts";
import type {
  MovableWatches,
  WatchMark,
  WatchScope,
  WatchState,
  WatchToken,
} from "../api/watch-api.ts";
import { readError } from "../prepare/admission.ts";

/** Limits the watches that the FLUSHDB and SWAPDB commands of one log entry may examine. */
const remapStepsMax = 1_000_000;
const keyBytesPerStep = 256;

export class Token implements WatchToken, Watch {
  /** A token receives changes only while it is `unchanged`. */
  state: WatchState = "unchanged";
  /** The condition for the log, as of the last `WatchedKeys.hold`. */
  index = 0;
  ordinal = absentOrdinal;
  keyspace = 0;
  hash = 0;
  /** Another node has checked the entries up to this one, which may precede the WATCH. */
  checkedIndex = 0;
  readonly owner: WatchedKeys;
  readonly db: number;
  readonly key: Buffer;
  readonly scope: WatchScope;

  constructor(owner: WatchedKeys, db: number, key: Buffer, scope: WatchScope) {
    this.owner = owner;
    this.db = db;
    this.key = key;
    this.scope = scope;
  }

  get database(): number {
    return this.db;
  }

  get existed(): boolean {
    return this.ordinal !== absentOrdinal;
  }

  release(): void {
    this.owner.end(this, "unknown");
  }
}

export function watchInterrupted(): CommandError {
  return new CommandError(transactionRefused + new StrongroomError("WATCH_INTERRUPTED").explain());
}

export class WatchedKeys implements WatchObserver, MovableWatches {
  private readonly machine: StateMachine;
  private readonly resident: ResidentSet;
  private readonly readTime: () => number;
  /** Keyed by the hash that the resident set has for the key, which clients cannot predict. */
  private readonly byHash = new Map<number, Set<Token>>();
  private remapIndex = 0;
  private remapSteps = 0;

  constructor(machine: StateMachine, readTime: () => number) {
    this.machine = machine;
    this.resident = machine.databases.resident;
    this.readTime = readTime;
  }

  /** See `Engine.watch`. */
  watch(db: number, key: Uint8Array, scope: WatchScope): Token {
    const token = new Token(this, db, Buffer.from(key), scope);
    Object.assign(token, this.conditionOf(token));
    if (scope === "value") this.add(token);
    return token;
  }

  mark({ db, key, existed, state, owner, checkedIndex }: Token): WatchMark {
    // The token of a replaced engine has missed the entries that a snapshot contained.
    const known = owner === this || state === "changed" ? state : "unknown";
    const index = Math.max(checkedIndex, this.machine.appliedIndex);
    return { db, key, existed, state: known, index };
  }

  follow({ db, key, existed, state, index }: WatchMark): Token {
    const token = new Token(this, db, key, "value");
    // `hold` looks up the real position.
    if (existed) token.ordinal = 0;
    token.checkedIndex = index;
    token.state = state;
    if (state === "unchanged") this.add(token);
    return token;
  }

  /** True if the entry that is being applied says nothing about this watch. */
  private precedes(token: Token): boolean {
    return this.machine.appliedIndex < token.checkedIndex;
  }

  /** True if another node has checked these watches against entries that this one lacks. */
  isBehind(tokens: readonly Token[]): boolean {
    return tokens.some((token) => token.state === "unchanged" && this.precedes(token));
  }

  /**
   * True if no key has changed so far. The tokens' conditions then describe the current state.
   * @throws CommandError if the answer is unknown.
   */
  hold(tokens: readonly Token[]): boolean {
    if (tokens.some(({ state }) => state === "changed")) return false;
    const isUnknown = (token: Token): boolean =>
      token.state === "unknown" || token.owner !== this || this.precedes(token);
    if (tokens.some(isUnknown)) throw watchInterrupted();
    return tokens.every((token) => this.renew(token));
  }

  private renew(token: Token): boolean {
    const now = this.conditionOf(token);
    // A key expires without any report.
    const holds = token.existed === (now.ordinal !== absentOrdinal);
    const isRewritten =
      token.existed && (now.index !== token.index || now.ordinal !== token.ordinal);
    if (!holds || (token.scope === "record" && isRewritten)) this.end(token, "changed");
    else Object.assign(token, now);
    return token.state === "unchanged";
  }

  private conditionOf({ db, key }: Token): Pick<Watch, "index" | "ordinal"> {
    const { databases, appliedIndex } = this.machine;
    try {
      const read = () => databases.database(db).modified(key);
      const modified = databases.execution.inspect(this.readTime(), read);
      return modified ?? { index: appliedIndex, ordinal: absentOrdinal };
    } catch (error) {
      throw readError(error);
    }
  }

  private add(token: Token): void {
    token.keyspace = this.machine.databases.allIds[token.db];
    token.hash = this.resident.entries.hashOf(token.keyspace, token.key, 0, token.key.length);
    this.byHash.set(token.hash, (this.byHash.get(token.hash) ?? new Set()).add(token));
    this.resident.watches = this;
  }

  private remove(token: Token): void {
    const tokens = this.byHash.get(token.hash);
    tokens?.delete(token);
    if (tokens?.size === 0) this.byHash.delete(token.hash);
    if (this.byHash.size === 0) this.resident.watches = null;
  }

  end(token: Token, state: "changed" | "unknown"): void {
    if (token.state !== "unchanged") return;
    token.state = state;
    token.owner.remove(token);
  }

  private get all(): Token[] {
    return [...this.byHash.values()].flatMap((tokens) => [...tokens]);
  }

  updated(id: number): void {
    const { entries, execution } = this.resident;
    const expireAt = entries.expireAt(id);
    // The key may have expired before WATCH, and then its removal changes nothing.
    if (expireAt !== 0 && expireAt <= execution.nowMs) return;
    // A change to a consumer group does not count. Changes to entries are reported separately.
    if ((entries.flags(id) & flag.type) !== typeStream) this.replaced(id);
  }

  replaced(id: number): void {
    const { entries } = this.resident;
    if (!this.byHash.has(entries.hash(id))) return;
    const at = entries.keyAt(id);
    this.changed(entries.keyspace(id), entries.buffer(id), at, at + entries.keyLength(id));
  }

  changed(keyspace: number, buffer: Uint8Array, start: number, end: number): void {
    const tokens = this.byHash.get(this.resident.entries.hashOf(keyspace, buffer, start, end));
    if (tokens === undefined) return;
    for (const token of tokens)
      if (token.keyspace === keyspace && token.key.compare(buffer, start, end) === 0)
        if (!this.precedes(token)) this.end(token, "changed");
  }

  /** As in Redis, a key is unchanged only if it is missing both before and afterwards. */
  remapped(): void {
    if (this.remapIndex !== this.resident.index) this.remapSteps = 0;
    this.remapIndex = this.resident.index;
    for (const token of this.all) {
      this.remapSteps += 1 + token.key.length / keyBytesPerStep;
      if (this.remapSteps > remapStepsMax) this.end(token, "unknown");
      else if (token.keyspace !== this.machine.databases.allIds[token.db]) this.move(token);
    }
  }

  private move(token: Token): void {
    this.remove(token);
    this.add(token);
    if (this.precedes(token)) return;
    const hasChanged = token.existed || this.exists(token);
    if (hasChanged !== false) this.end(token, hasChanged ? "changed" : "unknown");
  }

  /** Reads no record, because a failure would halt the node. Null if only the record can tell. */
  private exists({ keyspace, key }: Token): boolean | null {
    const { resident } = this;
    const { nowMs } = resident.execution;
    const id = resident.peek(keyspace, key, 0, key.length, nowMs);
    return id === 0 ? existsByIndex(resident, keyspace, key, 0, key.length, nowMs, nowMs) : id > 0;
  }

  /** Another group can change the keys of a slot, and then return the slot. */
  keepSlots(owned: Uint8Array | null): void {
    if (owned === null) return;
    for (const token of this.all)
      if (owned[slotOf(token.key)] === 0 && !this.precedes(token)) this.end(token, "unknown");
  }
}
