/**
 * Applies the source's changes to the target. Each batch of changes is written in one transaction
 * together with the new position, so an interruption never loses a change or applies it twice. The
 * transaction watches the progress record, so that only one process can import. If the target
 * rejects a transaction as too large, it is split into its parts, then into commands, and then into
 * steps of one command. If a command fails or cannot be split, its keys become suspect (see
 * suspect-keys.ts).
 * @module
 */
import { assert } from "../../base/assert.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Word } from "../../resp/requests.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import { type RedisClient, replyText, sideError } from "../client.ts";
import { type ImportRecord, parseRecord, recordKey, recordText } from "../record.ts";
import type { ImportRequest } from "../report.ts";
import { destinationsIn } from "../series-info.ts";
import { owns } from "../shards.ts";
import { keyCounts, type Route, requireDatabase, type Target, takenOver } from "../target.ts";
import { type Changes, databasesIn, nameOf } from "./changes.ts";
import { keysOf } from "./routing.ts";
import { lacksTime } from "./series-commands.ts";
import { nextStep } from "./steps.ts";
import {
  mayDiffer,
  mayFail,
  placeOf,
  type SuspectKeys,
  suspectKeyOf,
  suspectKeysAfter,
  usesSuspectKey,
} from "./suspect-keys.ts";

/** The number of elements in the first step of a split command. Each rejection halves it. */
const stepElementsMax = 50_000;
/** Errors for a transaction that had no effect: it was too large, or it can simply be repeated. */
const tooLarge = /^EXECABORT .*\[(COMMAND_CHANGES_TOO_MUCH|REQUEST_TOO_LONG)\]/;
const repeatable = /^EXECABORT .*\[(ENTRY_CHANGES_TOO_MUCH|ENTRY_TOO_LONG|WATCH_INTERRUPTED)\]/;
/**
 * Matches a command that was rejected for its arguments. Coded errors describe the target's state.
 */
const invalid = /^ERR (?!.*\[[A-Z_]+\])/;

type Commands = readonly (readonly Word[])[];

/** The result of one transaction. */
type Outcome =
  /** The transaction had no effect, because it was too large or contained an invalid command. */
  | ReplyError
  /** The reply to each command. */
  | readonly Value[];

/** This is limited because every transaction writes the whole list of suspect keys. */
const suspectKeysMax = 50_000;
const restoredAtOnce = 200;
const pageKeys = 4000;
/**
 * Changes for other groups also advance the position, and the source keeps only a short backlog.
 */
const unsavedBytesMax = 16 * 1024;

const isSelect = (words: readonly Word[]): boolean => nameOf(words) === "select";

const watching = ({ recordKey: key }: Route): Commands => [
  ["WATCH", key],
  ["GET", key],
];

/**
 * True for an error that leaves both sides identical: the key was skipped, another master has
 * already deleted the library, or the target remembers a message for longer than the source does.
 */
function isHarmless(words: readonly Word[], { message }: ReplyError, skips: boolean): boolean {
  const name = nameOf(words);
  if (name.startsWith("rename")) return skips && message === "ERR no such key";
  if (name === "function") return message === "ERR Library not found";
  return name === "xidmprecord" && message.startsWith("ERR IID already exists");
}

function isFailure(words: readonly Word[], reply: Value, skips: boolean): boolean {
  if (reply instanceof ReplyError) return !isHarmless(words, reply, skips);
  // The source sends only the samples that it has accepted.
  const hasSampleReplies = Array.isArray(reply) && nameOf(words) === "ts.madd";
  return hasSampleReplies && reply.some((one) => one instanceof ReplyError);
}

export class ChangesTarget {
  record: ImportRecord;
  /** True if the stored record would make another process read keys from the source again. */
  storesSuspectKeys = false;
  readonly route: Route;
  private readonly target: RedisClient;
  /** The target has at least this many databases. */
  private databaseCount = 1;
  private savedPosition: number;
  /** The record that the connection watches. Only its owner may send the next transaction. */
  private watched: ImportRecord | null = null;

  private constructor(target: RedisClient, route: Route, record: ImportRecord) {
    this.route = route;
    this.target = target;
    this.record = record;
    this.savedPosition = record.position;
  }

  /**
   * Makes this process the owner of an import. Any other process that is following the source stops
   * before its next write.
   * @param change - Returns the new record, given the current one.
   * @throws IMPORT_TAKEN_OVER if the import no longer exists.
   */
  static claim(
    target: RedisClient,
    route: Route,
    change: (present: ImportRecord) => ImportRecord,
  ): Promise<ChangesTarget> {
    return ChangesTarget.begin(target, route, (present) => {
      if (present === null) throw takenOver();
      return change(present);
    });
  }

  /**
   * Like `claim`, but the record need not exist.
   * @param change - Is called again if another process writes the record meanwhile.
   */
  static async begin(
    target: RedisClient,
    route: Route,
    change: (present: ImportRecord | null) => ImportRecord | Promise<ImportRecord>,
  ): Promise<ChangesTarget> {
    for (;;) {
      const [, value] = await target.callAll(watching(route));
      const claimed = new ChangesTarget(target, route, await change(parseRecord(value)));
      if (Array.isArray(await claimed.attempt([], claimed.record))) return claimed;
    }
  }

  /** @throws IMPORT_TAKEN_OVER if another process has resumed or finished the import. */
  async checkOwner(): Promise<void> {
    const owner = parseRecord(await this.target.call("GET", this.route.recordKey))?.owner;
    if (owner !== this.record.owner) throw takenOver();
  }

  /** @throws IMPORT_TARGET_FAILED, IMPORT_TAKEN_OVER. */
  async apply(parts: readonly Changes[]): Promise<void> {
    assert(parts[0].position >= this.record.position, "a change would be applied twice");
    await this.requireDatabases(parts.flatMap(({ commands }) => commands));
    let from = 0;
    for (const [at, part] of parts.entries()) {
      const isBegun = at === 0 && this.record.partial !== undefined;
      if (!isBegun && !part.commands.some(this.isSharedFlush)) continue;
      if (at > from) await this.applyParts(parts.slice(from, at));
      await this.applyInSteps(part);
      from = at + 1;
    }
    if (from < parts.length) await this.applyParts(parts.slice(from));
  }

  /**
   * Repairs a suspect key.
   * @param commands - Idempotent commands that give the key its value at the current position.
   * @param destinations - The time series to which its rules write. They become suspect instead.
   * @throws the same errors as `apply`.
   */
  async settle(
    suspectKey: string,
    commands: Commands,
    destinations: SuspectKeys = [],
  ): Promise<void> {
    await this.write(placeOf(suspectKey).database, commands, restoredAtOnce);
    const others = this.suspectKeys.filter((each) => each !== suspectKey);
    const own = destinations.filter((each) => owns(this.route.group, placeOf(each).key));
    this.record = { ...this.record, suspectKeys: [...new Set([...others, ...own])] };
  }

  /**
   * Runs commands that must all succeed, in as many transactions as they need.
   * @param atOnce - The maximum number of commands in a transaction.
   * @throws the same errors as `apply`.
   */
  async write(database: number, commands: Commands, atOnce = commands.length): Promise<void> {
    const select = this.selecting(database);
    await this.requireDatabases([select]);
    for (let at = 0, count = atOnce; at < commands.length;) {
      const sent = [select, ...commands.slice(at, at + count)];
      const outcome = await this.transact(sent, this.record);
      const isRefused = outcome instanceof ReplyError;
      if (isRefused && count === 1) throw this.refused(commands[at], outcome);
      const failed = isRefused ? -1 : outcome.findIndex((reply) => reply instanceof ReplyError);
      if (!isRefused && failed >= 0) throw this.refused(sent[failed], outcome[failed]);
      if (isRefused) count >>= 1;
      else at += count;
    }
  }

  get suspectKeys(): SuspectKeys {
    return this.record.suspectKeys ?? [];
  }

  /** Stores the record, so that another process knows that all replies have been checked. */
  async save(): Promise<void> {
    await this.transact([], this.record);
  }

  /** Changes the stored record. `change` may be called several times. */
  async update(change: (present: ImportRecord) => ImportRecord): Promise<ImportRecord> {
    for (;;) {
      const next = change(this.ownRecord());
      if (!Array.isArray(await this.attempt([], next))) continue;
      this.record = next;
      return next;
    }
  }

  /** A cluster master flushes only its own slots. */
  private readonly isSharedFlush = (words: readonly Word[]): boolean =>
    this.route.source.slots !== null && /^flush(all|db)$/.test(nameOf(words));

  /** Deletes the keys that belong to this route's master. Safe to repeat. */
  private async flushOwn(words: readonly Word[], selected: number): Promise<void> {
    const isAll = nameOf(words) === "flushall";
    const isOwn = (key: Buffer) => owns(this.route.source, key) && !`${key}`.startsWith(recordKey);
    for (const database of isAll ? (await keyCounts(this.target)).keys() : [selected]) {
      let cursor = "0";
      do {
        const page = await this.read(database, ["SCAN", cursor, "COUNT", String(pageKeys)]);
        const [next, keys] = page as [Buffer, Buffer[]];
        const unlinks = keys.filter(isOwn).map((key) => ["UNLINK", key]);
        const refusal = await this.commit(database, unlinks, this.record);
        if (refusal !== null) throw this.refused(["UNLINK"], refusal);
        cursor = String(next);
      } while (cursor !== "0");
    }
  }

  private async applyParts(parts: readonly Changes[]): Promise<void> {
    const { position, database } = parts.at(-1) as Changes;
    const commands = parts.flatMap((part) => part.commands);
    const next = { ...this.record, position, database };
    if ((await this.commit(this.record.database, commands, next)) === null) return;
    if (parts.length === 1) return this.applyInSteps(parts[0]);
    await this.applyParts(parts.slice(0, parts.length >> 1));
    await this.applyParts(parts.slice(parts.length >> 1));
  }

  /** Applies one part in several transactions. The record tracks how much of it is done. */
  private async applyInSteps({ commands, position, database }: Changes): Promise<void> {
    const start = this.record;
    const after = { ...start, position, database, partial: undefined };
    let { commands: at, elements: done } = start.partial ?? { commands: 0, elements: 0 };
    let count = commands.length;
    let size = stepElementsMax;
    const lastFlush = commands.findLastIndex(this.isSharedFlush);
    while (at < commands.length) {
      const selected = Number(
        String(commands.slice(0, at).findLast(isSelect)?.[1] ?? start.database),
      );
      const ask = (...words: Word[]): Promise<Value> => this.read(selected, words);
      const isSingle = count === 1 || done > 0 || at <= lastFlush;
      const isFlush = this.isSharedFlush(commands[at]);
      if (isFlush) await this.flushOwn(commands[at], selected);
      const words = isFlush ? ["SELECT", "0"] : commands[at];
      const isLost = isSingle && (size === 0 || usesSuspectKey(this.suspectKeys, words, selected));
      const step = isSingle && !isLost ? await nextStep({ words, done, size, ask }) : null;
      const sent = isSingle ? [step?.words ?? words] : commands.slice(at, at + count);
      const elements = step?.done ?? 0;
      const partial = { commands: elements > 0 ? at : at + sent.length, elements };
      const next = partial.commands === commands.length ? after : { ...start, partial };
      const refusal = await this.commit(selected, sent, next, isLost);
      if (refusal === null) {
        if (isLost) size = stepElementsMax;
        // The commands after a large one may be small.
        if (elements === 0) count = Math.min(2 * count, commands.length);
        at = partial.commands;
        done = elements;
      } else if (!isSingle) count = Math.ceil(sent.length / 2);
      else if (size > 1 || keysOf(words).length > 0) size >>= 1;
      else throw this.refused(commands[at], refusal);
    }
  }

  private async read(database: number, words: readonly Word[]): Promise<Value> {
    const selects = [database, 0].map((number) => this.selecting(number));
    const [, reply] = await this.target.exchange([selects[0], words, selects[1]]);
    if (reply instanceof ReplyError) throw this.refused(words, reply);
    return reply;
  }

  /**
   * Applies commands together with the next record.
   * @param areLost - If true, the commands are not sent and count as failed.
   * @returns the error if the target rejected the transaction, in which case nothing was applied.
   */
  private async commit(
    database: number,
    commands: Commands,
    given: ImportRecord,
    areLost = false,
  ): Promise<ReplyError | null> {
    assert(given.owner === this.record.owner, "a commit changes the owner of the import");
    const misfed = given.stream === "" ? [] : await this.misfedDestinations(database, commands);
    const before = [...this.suspectKeys, ...misfed];
    const after = (isWrong: (words: readonly Word[], at: number) => boolean): SuspectKeys =>
      suspectKeysAfter(before, commands, database, isWrong);
    // Only a running source can supply the result of a command.
    const isWrong = (words: readonly Word[]) =>
      areLost || (given.stream !== "" && mayDiffer(words));
    const expected = new Set(after(isWrong));
    // This process may exit before it reads the replies.
    const possible = after((words) => isWrong(words) || mayFail(words));
    const unconfirmed = possible.filter((suspectKey) => !expected.has(suspectKey));
    const next = { ...given, suspectKeys: [...expected], unconfirmed };
    // Without commands, nothing could be applied twice.
    if (commands.length === 0 && next.position < this.savedPosition + unsavedBytesMax) {
      this.record = next;
      return null;
    }
    const sent = [this.selecting(database), ...(areLost ? [] : commands)];
    const outcome = await this.transact(sent, next);
    if (outcome instanceof ReplyError) return outcome;
    const hasFailed = (at: number): boolean => isFailure(sent[at], outcome[at], this.route.skips);
    const failed = [...sent.keys()].filter(hasFailed);
    const suspectKeys =
      failed.length === 0
        ? next.suspectKeys
        : after((words, at) => isWrong(words) || hasFailed(at + 1));
    this.record = { ...next, suspectKeys, unconfirmed: [] };
    this.savedPosition = next.position;
    const keyless = failed.find((at) => keysOf(sent[at]).length === 0);
    if (keyless !== undefined) await this.abandon(this.refused(sent[keyless], outcome[keyless]));
    if (suspectKeys.length > suspectKeysMax)
      await this.abandon(sideError("target", "too many keys differ"));
    if (failed.length > 0) await this.save();
    return null;
  }

  /**
   * The time series to which increments without a time will write through rules. The repair of the
   * incremented series also finds them, but that series may have been deleted by then.
   */
  private async misfedDestinations(database: number, commands: Commands): Promise<SuspectKeys> {
    if (!commands.some(lacksTime)) return [];
    const increments = commands.filter((words) => isSelect(words) || lacksTime(words));
    const places = suspectKeysAfter([], increments, database, lacksTime).map(placeOf);
    const asking = places.flatMap((place) => [
      this.selecting(place.database),
      ["TS.INFO", Buffer.from(place.key)],
    ]);
    const replies = await this.target.exchange([...asking, this.selecting(0)]);
    return places.flatMap((place, n) =>
      destinationsIn(replies[2 * n + 1]).map((key) => suspectKeyOf(place.database, key)),
    );
  }

  /** The two sides now differ, so no process may resume the import. */
  private async abandon({ detail }: StrongroomError): Promise<never> {
    await this.target.call("DEL", this.route.recordKey);
    throw new StrongroomError("IMPORT_TARGET_FAILED", `${detail}; start again with --flush`);
  }

  /**
   * Ensures that every SELECT will succeed. In a transaction, the commands after a failed SELECT
   * would change the wrong database.
   */
  private async requireDatabases(commands: Commands): Promise<void> {
    const highest = [this.selecting(this.record.database), ...commands]
      .flatMap(databasesIn)
      .reduce((most, database) => Math.max(most, database || 0));
    if (highest < this.databaseCount) return;
    await requireDatabase(this.target, highest);
    this.databaseCount = highest + 1;
  }

  /** Commands for a database that the target cannot have were skipped. */
  private selecting(database: number): Word[] {
    return ["SELECT", String(database < this.route.databaseCount ? database : 0)];
  }

  /** @throws IMPORT_TAKEN_OVER, also in all later calls. */
  private ownRecord(): ImportRecord {
    if (this.watched?.owner !== this.record.owner) throw takenOver();
    return this.watched;
  }

  /** Runs a transaction that also writes the next record. It keeps another process's request. */
  private async transact(commands: Commands, next: ImportRecord): Promise<Outcome> {
    for (;;) {
      const { finisher, finisherPosition } = this.ownRecord();
      const outcome = await this.attempt(commands, { ...next, finisher, finisherPosition });
      if (outcome !== null) return outcome;
    }
  }

  /** @returns null if the record may have changed, in which case nothing was applied. */
  private async attempt(commands: Commands, next: ImportRecord): Promise<Outcome | null> {
    const { recordKey: key } = this.route;
    // A SWAPDB from the source would move the record, so it is deleted while the commands run.
    const ending = [
      ["SELECT", "0"],
      ["SET", key, recordText(next)],
    ];
    const inner = [["DEL", key], ...commands, ...ending];
    const again = watching(this.route);
    const replies = await this.target.exchange([["MULTI"], ...inner, ["EXEC"], ...again]);
    const [result, watched, after] = replies.slice(-3) as [Value, Value, Value];
    const refused = replies.findIndex((reply) => reply instanceof ReplyError);
    this.watched = watched instanceof ReplyError ? null : parseRecord(after);
    // Without the watch, the next transaction would also run after a takeover.
    if (watched instanceof ReplyError) throw this.refused(["WATCH"], watched);
    if (after instanceof ReplyError) throw this.refused(["GET"], after);
    if (result instanceof ReplyError) {
      if (tooLarge.test(result.message)) return result;
      const reply = replies[refused] as ReplyError;
      if (commands.includes(inner[refused - 1]) && invalid.test(reply.message)) return reply;
      if (!repeatable.test(result.message)) throw this.refused(inner[refused - 1], reply);
    }
    if (!Array.isArray(result)) return null;
    this.storesSuspectKeys = Boolean(next.suspectKeys?.length || next.unconfirmed?.length);
    // The work budget stopped the transaction halfway.
    if (result.at(-1) instanceof ReplyError)
      await this.abandon(this.refused(["EXEC"], result.at(-1)));
    return result.slice(1, -ending.length);
  }

  private refused(command: readonly Word[] | undefined, reply: Value | undefined): StrongroomError {
    const name = String(command?.[0] ?? "EXEC").toUpperCase();
    return sideError("target", `${name}: ${reply instanceof Error ? replyText(reply) : ""}`);
  }
}

/** Records that the source is no longer needed. All routes must have applied all their changes. */
export async function beginFinishing(
  target: Target,
  routes: readonly Route[],
  { owner, report }: ImportRequest,
) {
  for (const route of routes)
    await target.resuming(route.group, report, (client) =>
      ChangesTarget.claim(client, route, (present) => {
        // Another process may have emptied the target, and not have loaded all keys again.
        if (present.owner !== owner) throw takenOver();
        return { ...present, phase: "finishing" };
      }),
    );
}
