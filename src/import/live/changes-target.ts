/**
 * Applies the source's changes to the target. Several parts and the new position are one
 * transaction, so no change is lost or applied twice, whenever the import is interrupted. The
 * transaction watches the record, so that only one process can import. A transaction that the
 * target refuses as too large is split: into its parts, their commands, and steps of a command.
 * The keys of a command that fails, or that cannot be split, are in doubt afterwards
 * (suspect-keys.ts).
 * @module
 */
import { assert } from "../../base/assert.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Word } from "../../resp/requests.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import { type RedisClient, replyText, sideError } from "../client.ts";
import { type ImportRecord, parseRecord, recordKey, recordText } from "../record.ts";
import type { ImportRequest } from "../report.ts";
import { owns } from "../shards.ts";
import { keyCounts, type Lane, requireDatabase, type Target } from "../target.ts";
import { type Changes, databasesIn, nameOf } from "./changes.ts";
import { keysOf } from "./routing.ts";
import { nextStep } from "./steps.ts";
import {
  mayDiffer,
  mayFail,
  placeOf,
  type SuspectKeys,
  suspectKeysAfter,
  usesSuspectKey,
} from "./suspect-keys.ts";

/** Elements of the first step of a command that is split. Each refusal halves the number. */
const stepElementsMax = 50_000;
/** Errors of a transaction that had no effect: it was too large, or others came first. */
const tooLarge = /^EXECABORT .*\[(COMMAND_CHANGES_TOO_MUCH|REQUEST_TOO_LONG)\]/;
const crowded = /^EXECABORT .*\[(ENTRY_CHANGES_TOO_MUCH|ENTRY_TOO_LONG)\]/;
/** The refusal of a command for its arguments. Errors with a code tell of the target's state. */
const invalid = /^ERR (?!.*\[[A-Z_]+\])/;

type Commands = readonly (readonly Word[])[];

/** The result of one transaction. */
type Outcome =
  /** It was too large or had an invalid command, and had no effect. */
  | ReplyError
  /** The reply to each command. */
  | readonly Value[];

/** Each transaction writes all suspect keys. */
const suspectKeysMax = 50_000;
const restoredAtOnce = 200;
const pageKeys = 4000;
/** The changes of other groups move the position, too. The source keeps only the newest ones. */
const unsavedBytesMax = 16 * 1024;

const isSelect = (words: readonly Word[]): boolean => nameOf(words) === "select";

const watching = ({ recordKey: key }: Lane): Commands => [
  ["WATCH", key],
  ["GET", key],
];

/**
 * True for an error after which both sides are still equal: the key was skipped, another master has
 * deleted the library already, or the target remembers a message for longer than the source.
 */
function isHarmless(words: readonly Word[], { message }: ReplyError, skips: boolean): boolean {
  const name = nameOf(words);
  if (name.startsWith("rename")) return skips && message === "ERR no such key";
  if (name === "function") return message === "ERR Library not found";
  return name === "xidmprecord" && message.startsWith("ERR IID already exists");
}

export class ChangesTarget {
  record: ImportRecord;
  /** True if the stored record would make another process read keys of the source again. */
  storesSuspectKeys = false;
  readonly lane: Lane;
  private readonly target: RedisClient;
  /** The target has at least so many databases. */
  private databaseCount = 1;
  private savedPosition: number;

  private constructor(target: RedisClient, lane: Lane, record: ImportRecord) {
    this.lane = lane;
    this.target = target;
    this.record = record;
    this.savedPosition = record.position;
  }

  /**
   * Makes this process the owner of an import. Another process that follows the source stops before
   * its next write.
   * @param change - Returns the new record for the present one.
   * @throws IMPORT_TAKEN_OVER if there is no import any more.
   */
  static async claim(
    target: RedisClient,
    lane: Lane,
    change: (present: ImportRecord) => ImportRecord,
  ): Promise<ChangesTarget> {
    for (;;) {
      const [, value] = await target.exchange(watching(lane));
      if (value instanceof ReplyError) throw sideError("target", `GET: ${replyText(value)}`);
      const present = parseRecord(value);
      if (present === null) throw new StrongroomError("IMPORT_TAKEN_OVER");
      const claimed = new ChangesTarget(target, lane, change(present));
      if (Array.isArray((await claimed.attempt([], claimed.record)).outcome)) return claimed;
    }
  }

  /** @throws IMPORT_TAKEN_OVER if another process has continued or finished the import. */
  async checkOwner(): Promise<void> {
    const owner = parseRecord(await this.target.call("GET", this.lane.recordKey))?.owner;
    if (owner !== this.record.owner) throw new StrongroomError("IMPORT_TAKEN_OVER");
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
   * Ends the doubt about a key.
   * @param commands - They give the key its value at the present position, and may be repeated.
   * @throws as `apply`.
   */
  async settle(suspectKey: string, commands: Commands): Promise<void> {
    const select = this.selecting(placeOf(suspectKey).database);
    await this.requireDatabases([select]);
    for (let at = 0, count = restoredAtOnce; at < commands.length; ) {
      const sent = [select, ...commands.slice(at, at + count)];
      const outcome = await this.transact(sent, this.record);
      const isRefused = outcome instanceof ReplyError;
      if (isRefused && count === 1) throw this.refused(commands[at], outcome);
      const failed = isRefused ? -1 : outcome.findIndex((reply) => reply instanceof ReplyError);
      if (!isRefused && failed >= 0) throw this.refused(sent[failed], outcome[failed]);
      if (isRefused) count >>= 1;
      else at += count;
    }
    this.record = {
      ...this.record,
      suspectKeys: this.suspectKeys.filter((each) => each !== suspectKey),
    };
  }

  get suspectKeys(): SuspectKeys {
    return this.record.suspectKeys ?? [];
  }

  /** Stores the record, so that another process knows that no reply is unseen. */
  async save(): Promise<void> {
    await this.transact([], this.record);
  }

  /** A master of a cluster empties only its own slots. */
  private readonly isSharedFlush = (words: readonly Word[]): boolean =>
    this.lane.source.slots !== null && /^flush(all|db)$/.test(nameOf(words));

  /** Deletes the keys of this lane's master. It may be repeated. */
  private async flushOwn(words: readonly Word[], selected: number): Promise<void> {
    const isAll = nameOf(words) === "flushall";
    const isOwn = (key: Buffer) => owns(this.lane.source, key) && !`${key}`.startsWith(recordKey);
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

  /** Applies one part in several transactions. The record says how much of it is done. */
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
   * @param areLost - The commands are not sent, and count as failed.
   * @returns the error if the target has refused the transaction, and nothing was applied.
   */
  private async commit(
    database: number,
    commands: Commands,
    given: ImportRecord,
    areLost = false,
  ): Promise<ReplyError | null> {
    assert(given.owner === this.record.owner, "a commit changes the owner of the import");
    const after = (isWrong: (words: readonly Word[], at: number) => boolean): SuspectKeys =>
      suspectKeysAfter(this.suspectKeys, commands, database, isWrong);
    // Only a running source can say what the result of a command was.
    const isWrong = (words: readonly Word[]) =>
      areLost || (given.stream !== "" && mayDiffer(words));
    const expected = new Set(after(isWrong));
    // This process may end before it reads the replies.
    const possible = after((words) => isWrong(words) || mayFail(words));
    const unconfirmed = possible.filter((suspectKey) => !expected.has(suspectKey));
    const next = { ...given, suspectKeys: [...expected], unconfirmed };
    // Without commands there is nothing that could be applied twice.
    if (commands.length === 0 && next.position < this.savedPosition + unsavedBytesMax) {
      this.record = next;
      return null;
    }
    const sent = [this.selecting(database), ...(areLost ? [] : commands)];
    const outcome = await this.transact(sent, next);
    if (outcome instanceof ReplyError) return outcome;
    const hasFailed = (at: number): boolean =>
      outcome[at] instanceof ReplyError && !isHarmless(sent[at], outcome[at], this.lane.skips);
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

  /** The data of both sides differs, so no process may continue the import. */
  private async abandon({ detail }: StrongroomError): Promise<never> {
    await this.target.call("DEL", this.lane.recordKey);
    throw new StrongroomError("IMPORT_TARGET_FAILED", `${detail}; begin again with --flush`);
  }

  /**
   * Makes sure that each SELECT will work. In a transaction, the commands after a failed one would
   * change another database.
   */
  private async requireDatabases(commands: Commands): Promise<void> {
    const highest = [this.selecting(this.record.database), ...commands]
      .flatMap(databasesIn)
      .reduce((most, database) => Math.max(most, database || 0));
    if (highest < this.databaseCount) return;
    await requireDatabase(this.target, highest);
    this.databaseCount = highest + 1;
  }

  /** The commands for a database that the target cannot have were left out. */
  private selecting(database: number): Word[] {
    return ["SELECT", String(database < this.lane.databaseCount ? database : 0)];
  }

  /** Runs a transaction that also writes the next record. */
  private async transact(commands: Commands, next: ImportRecord): Promise<Outcome> {
    for (;;) {
      const { outcome, owner } = await this.attempt(commands, next);
      if (owner !== next.owner) throw new StrongroomError("IMPORT_TAKEN_OVER");
      if (outcome !== null) return outcome;
    }
  }

  /**
   * `outcome`: null if a watched key seems to have changed, and nothing was applied. `owner`: the
   * owner of the import afterwards.
   */
  private async attempt(
    commands: Commands,
    next: ImportRecord,
  ): Promise<{ outcome: Outcome | null; owner: string | undefined }> {
    const { recordKey: key } = this.lane;
    // A SWAPDB of the source would move the record, so it is not there meanwhile.
    const ending = [
      ["SELECT", "0"],
      ["SET", key, recordText(next)],
    ];
    const inner = [["DEL", key], ...commands, ...ending];
    const again = watching(this.lane);
    const replies = await this.target.exchange([["MULTI"], ...inner, ["EXEC"], ...again]);
    const [result, , after] = replies.slice(-3) as [Value, Value, Value];
    const refused = replies.findIndex((reply) => reply instanceof ReplyError);
    const owner = parseRecord(after)?.owner;
    if (after instanceof ReplyError) throw this.refused(["GET"], after);
    if (result instanceof ReplyError) {
      if (tooLarge.test(result.message)) return { outcome: result, owner };
      const reply = replies[refused] as ReplyError;
      if (commands.includes(inner[refused - 1]) && invalid.test(reply.message))
        return { outcome: reply, owner };
      if (!crowded.test(result.message)) throw this.refused(inner[refused - 1], reply);
    }
    if (!Array.isArray(result)) return { outcome: null, owner };
    this.storesSuspectKeys = Boolean(next.suspectKeys?.length || next.unconfirmed?.length);
    // The budget has ended the transaction halfway.
    if (result.at(-1) instanceof ReplyError)
      await this.abandon(this.refused(["EXEC"], result.at(-1)));
    return { outcome: result.slice(1, -ending.length), owner };
  }

  private refused(command: readonly Word[] | undefined, reply: Value | undefined): StrongroomError {
    const name = String(command?.[0] ?? "EXEC").toUpperCase();
    return sideError("target", `${name}: ${reply instanceof Error ? replyText(reply) : ""}`);
  }
}

/** Records that the source is not needed any more. All lanes must have all their changes. */
export async function beginFinishing(
  target: Target,
  lanes: readonly Lane[],
  { owner, report }: ImportRequest,
) {
  for (const lane of lanes)
    await target.resuming(lane.group, report, (client) =>
      ChangesTarget.claim(client, lane, (present) => ({ ...present, owner, phase: "finishing" })),
    );
}
