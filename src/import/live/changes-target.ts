/**
 * Applies the source's changes to the target. Several parts and the new position are one
 * transaction, so no change is lost or applied twice, whenever the import is interrupted. The
 * transaction watches the record, so that only one process can import.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Word } from "../../resp/requests.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import { type RedisClient, replyText, sideError } from "../client.ts";
import { type ImportRecord, parseRecord, recordKey, recordText } from "../record.ts";
import type { Changes } from "./changes.ts";
import { weigh } from "./weights.ts";

/** Bytes of values that one transaction may change. */
const weightMax = 64 * 1024 * 1024;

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
    const weights = await weigh(this.target, this.record.database, parts);
    for (let at = 0; at < parts.length; ) {
      let end = at + 1;
      let weight = weights[at];
      while (end < parts.length && weight + weights[end] <= weightMax) weight += weights[end++];
      await this.applyTogether(parts.slice(at, end));
      at = end;
    }
  }

  private async applyTogether(parts: readonly Changes[]): Promise<void> {
    const { position, database } = parts.at(-1) as Changes;
    const next = { ...this.record, position, database };
    const selected = ["SELECT", String(this.record.database)];
    const commands = parts.flatMap((part) => part.commands);
    // Without commands there is nothing that could be applied twice.
    for (let isDone = commands.length === 0; !isDone; ) {
      const tried = await this.transact([selected, ...commands], next);
      if (tried.owner !== next.owner) throw new StrongroomError("IMPORT_TAKEN_OVER");
      isDone = tried.isDone;
    }
    this.record = next;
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
   * applied. `owner`: the owner of the import afterwards.
   */
  private async transact(
    commands: readonly (readonly Word[])[],
    next: ImportRecord,
  ): Promise<{ isDone: boolean; owner: string | undefined }> {
    // A SWAPDB of the source would move the record, so it is not there meanwhile.
    const ending = [
      ["SELECT", "0"],
      ["SET", recordKey, recordText(next)],
    ];
    const inner = [["DEL", recordKey], ...commands, ...ending];
    const replies = await this.target.exchange([["MULTI"], ...inner, ["EXEC"], ...watching]);
    const [result, , after] = replies.slice(-3) as [Value, Value, Value];
    const refused = replies.findIndex((reply) => reply instanceof ReplyError);
    if (result instanceof ReplyError) throw this.refused(inner[refused - 1], replies[refused]);
    const owner = parseRecord(after)?.owner;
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
