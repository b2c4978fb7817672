/**
 * Splits the source's stream of changes into parts that the target must apply as a whole: single
 * commands, and everything between MULTI and EXEC. Hazard: the source, or somebody between it and
 * this process, could send CONFIG SET or ACL SETUSER. Only changes of data are therefore applied.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import { ReplyReader } from "../../resp/replies.ts";
import type { Word } from "../../resp/requests.ts";
import { findListed } from "../../state/acl/catalog.ts";
import { sideError } from "../client.ts";
import { withMovedExpiry } from "./expiry.ts";
import { withoutLimit } from "./trimming.ts";

export interface Changes {
  /** Commands, among them SELECT. None for messages between the servers. */
  readonly commands: readonly (readonly Word[])[];
  /** Position in the stream after them, and the database that is selected there. */
  readonly position: number;
  readonly database: number;
}

/** The size of a command in the stream, which has no other spelling. */
function sizeOf(words: readonly Buffer[]): number {
  const digits = (count: number): number => String(count).length + 3;
  return words.reduce((sum, { length }) => sum + digits(length) + length + 2, digits(words.length));
}

/** Commands that concern only the connection between the two servers. */
const connectionCommands = new Set(["ping", "replconf"]);

/** Commands that Redis sends to replicas although they do not belong to the writes. */
const otherChanges = new Set([
  ...["select", "publish", "spublish", "pfcount", "script", "eval", "evalsha", "fcall"],
]);

/** @throws IMPORT_DATA_UNSUPPORTED for a command that changes no data. */
function checkChange(name: string, words: readonly Buffer[]): void {
  if (otherChanges.has(name)) return;
  const found = findListed(name);
  const command = found?.subcommands.length ? findListed(`${name}|${words[1]}`) : found;
  if (command?.categories.includes("write")) return;
  const shown = /^[\w.-]{1,40}$/.test(name) ? name.toUpperCase() : "an unknown command";
  throw new StrongroomError("IMPORT_DATA_UNSUPPORTED", `the stream of changes contains ${shown}`);
}

export class ChangeReader {
  private readonly reader = new ReplyReader();
  private readonly takesFunctions: boolean;
  private position: number;
  private database: number;
  private isOpen = false;
  private leftOut = 0;
  /** Commands of a transaction whose EXEC has not arrived. */
  private commands: (readonly Word[])[] = [];

  constructor(position: number, database: number, takesFunctions: boolean) {
    this.position = position;
    this.database = database;
    this.takesFunctions = takesFunctions;
  }

  /** @returns the parts that are complete with these bytes. */
  add(bytes: Buffer, nowMs: number): Changes[] {
    this.reader.feed(bytes);
    const parts: Changes[] = [];
    for (let words = this.reader.take(); words !== undefined; words = this.reader.take()) {
      if (!Array.isArray(words) || !words.every(Buffer.isBuffer) || words.length === 0)
        throw sideError("source", "the stream of changes is damaged");
      this.position += sizeOf(words);
      this.command(words, nowMs);
      if (this.isOpen) continue;
      const { commands, position, database } = this;
      parts.push({ commands, position, database });
      this.commands = [];
    }
    return parts;
  }

  /** Number of FUNCTION commands since the last call, which the target cannot execute. */
  takeLeftOut(): number {
    const { leftOut } = this;
    this.leftOut = 0;
    return leftOut;
  }

  private command(words: readonly Buffer[], nowMs: number): void {
    const name = String(words[0]).toLowerCase();
    if (name === "multi" || name === "exec") this.isOpen = name === "multi";
    else if (name === "function" && !this.takesFunctions) this.leftOut++;
    else if (!connectionCommands.has(name)) {
      checkChange(name, words);
      if (name === "select") this.database = Number(String(words[1]));
      const isTrimming = name === "xadd" || name === "xtrim";
      this.commands.push(isTrimming ? withoutLimit(words) : withMovedExpiry(words, nowMs));
    }
  }
}
