/**
 * Applies the source's changes to the target. Several parts and the new position are one
 * transaction, so no change is lost or applied twice, whenever the import is interrupted. The
 * transaction watches the record, so that only one process can import. A transaction that the
 * target refuses as too large is split: into its parts, their commands, and steps of a command.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Word } from "../../resp/requests.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import { type RedisClient, replyText, sideError } from "../client.ts";
import { type ImportRecord, parseRecord, recordKey, recordText } from "../record.ts";
import type { Changes } from "./changes.ts";
import { nextStep } from "./steps.ts";

/** Elements of the first step of a command that is split. Each refusal halves the number. */
const stepElementsMax = 50_000;
/** Errors of a transaction that had no effect: it was too large, or others came first. */
const tooLarge = /^EXECABORT .*\[(COMMAND_CHANGES_TOO_MUCH|REQUEST_TOO_LONG)\]/;
const crowded = /^EXECABORT .*\[(ENTRY_CHANGES_TOO_MUCH|ENTRY_TOO_LONG)\]/;

type Commands = readonly (readonly Word[])[];

const isSelect = (words: readonly Word[]): boolean => String(words[0]).toLowerCase() === "select";

const watching: readonly (readonly Word[])[] = [
  ["WATCH", recordKey],
  ["GET", recordKey],
];

export class ChangesTarget {
  record: ImportRecord;
  private readonly target: RedisClient;
  /** Databases that the target has, among those that were selected. */
  private readonly databases = new Set<string>();

  private constructor(target: RedisClient, record: ImportRecord) {
    this.target = target;
    this.record = record;
  }

  /**
   * Makes this process the owner of an import. Another process that follows the source stops before
   * its next write.
   * @param change - Returns the new record for the present one.
   * @throws IMPORT_TAKEN_OVER if there is no import any more.
   */
  static async claim(
    target: RedisClient,
    change: (present: ImportRecord) => ImportRecord,
  ): Promise<ChangesTarget> {
    for (;;) {
      const [, value] = await target.exchange(watching);
      const present = parseRecord(value);
      if (present === null) throw new StrongroomError("IMPORT_TAKEN_OVER");
      const claimed = new ChangesTarget(target, change(present));
      const { isDone } = await claimed.transact([], claimed.record);
      if (isDone) return claimed;
    }
  }

  /** @throws IMPORT_TAKEN_OVER if another process has continued or finished the import. */
  async checkOwner(): Promise<void> {
    const owner = parseRecord(await this.target.call("GET", recordKey))?.owner;
    if (owner !== this.record.owner) throw new StrongroomError("IMPORT_TAKEN_OVER");
  }

  /** @throws IMPORT_TARGET_FAILED, IMPORT_TAKEN_OVER. */
  async apply(parts: readonly Changes[]): Promise<void> {
    await this.checkDatabases(parts.flatMap(({ commands }) => commands));
    if (this.record.partial === undefined) return this.applyParts(parts);
    await this.applyInSteps(parts[0]);
    if (parts.length > 1) await this.applyParts(parts.slice(1));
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
    let [count, size] = [commands.length, stepElementsMax];
    while (at < commands.length) {
      const selected = Number(
        String(commands.slice(0, at).findLast(isSelect)?.[1] ?? start.database),
      );
      const ask = (...words: Word[]): Promise<Value> => this.read(selected, words);
      const isSingle = count === 1 || done > 0;
      const step = isSingle ? await nextStep({ words: commands[at], done, size, ask }) : null;
      const sent = step === null ? commands.slice(at, at + count) : [step.words];
      const elements = step?.done ?? 0;
      const partial = { commands: elements > 0 ? at : at + sent.length, elements };
      const next = partial.commands === commands.length ? after : { ...start, partial };
      const refusal = await this.commit(selected, sent, next);
      if (refusal === null) {
        // The commands after a large one may be small.
        if (elements === 0) count = Math.min(2 * count, commands.length);
        [at, done] = [partial.commands, elements];
      } else if (!isSingle) count = Math.ceil(sent.length / 2);
      else if (size > 1) size >>= 1;
      else throw this.refused(commands[at], refusal);
    }
  }

  private async read(database: number, words: readonly Word[]): Promise<Value> {
    const selects = [String(database), "0"].map((number) => ["SELECT", number]);
    const [, reply] = await this.target.exchange([selects[0], words, selects[1]]);
    if (reply instanceof ReplyError) throw this.refused(words, reply);
    return reply;
  }

  /**
   * Applies commands together with the next record.
   * @returns the error if they are too large for one transaction, and nothing was applied.
   */
  private async commit(
    database: number,
    commands: Commands,
    next: ImportRecord,
  ): Promise<ReplyError | null> {
    // Without commands there is nothing that could be applied twice.
    for (let isDone = commands.length === 0; !isDone; ) {
      const tried = await this.transact([["SELECT", String(database)], ...commands], next);
      if (tried.owner !== next.owner) throw new StrongroomError("IMPORT_TAKEN_OVER");
      if (tried.refusal !== undefined) return tried.refusal;
      isDone = tried.isDone;
    }
    this.record = next;
    return null;
  }

  /**
   * Makes sure that each SELECT will work. In a transaction, the commands after a failed one would
   * change another database.
   */
  private async checkDatabases(commands: readonly (readonly Word[])[]): Promise<void> {
    for (const [name, number] of commands) {
      const isKnown = number === undefined || this.databases.has(String(number));
      if (isKnown || String(name).toLowerCase() !== "select") continue;
      const [reply] = await this.target.exchange([
        ["SELECT", number],
        ["SELECT", "0"],
      ]);
      if (reply instanceof ReplyError) throw this.refused(["SELECT"], reply);
      this.databases.add(String(number));
    }
  }

  /**
   * Runs one transaction. `isDone`: false if a watched key seems to have changed, and nothing was
   * applied. `owner`: the owner of the import afterwards. `refusal`: it was too large.
   */
  private async transact(
    commands: readonly (readonly Word[])[],
    next: ImportRecord,
  ): Promise<{ isDone: boolean; owner: string | undefined; refusal?: ReplyError }> {
    // A SWAPDB of the source would move the record, so it is not there meanwhile.
    const ending = [
      ["SELECT", "0"],
      ["SET", recordKey, recordText(next)],
    ];
    const inner = [["DEL", recordKey], ...commands, ...ending];
    const replies = await this.target.exchange([["MULTI"], ...inner, ["EXEC"], ...watching]);
    const [result, , after] = replies.slice(-3) as [Value, Value, Value];
    const refused = replies.findIndex((reply) => reply instanceof ReplyError);
    const owner = parseRecord(after)?.owner;
    if (result instanceof ReplyError) {
      if (tooLarge.test(result.message)) return { isDone: false, owner, refusal: result };
      if (!crowded.test(result.message)) throw this.refused(inner[refused - 1], replies[refused]);
    }
    if (!Array.isArray(result)) return { isDone: false, owner };
    const failed = result.findIndex((reply) => reply instanceof ReplyError);
    if (failed < 0) return { isDone: true, owner };
    // The other commands were applied, so the data of both sides differs.
    await this.target.call("DEL", recordKey);
    const { detail } = this.refused(inner[failed], result[failed]);
    throw new StrongroomError("IMPORT_TARGET_FAILED", `${detail}; begin again with --flush`);
  }

  private refused(command: readonly Word[] | undefined, reply: Value | undefined): StrongroomError {
    const name = String(command?.[0] ?? "EXEC").toUpperCase();
    return sideError("target", `${name}: ${reply instanceof Error ? replyText(reply) : ""}`);
  }
}
