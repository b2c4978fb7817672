/**
 * Splits the source's stream of changes into parts that the target must apply as a whole: single
 * commands, and everything between MULTI and EXEC. Hazard: the source, or somebody between it and
 * this process, could send CONFIG SET or ACL SETUSER. Only changes of data are therefore applied.
 * @module
 */

import type { Word } from "../../resp/requests.ts";
import { findListed } from "../../state/acl/catalog.ts";
import { commandNamed } from "../../state/commands/table.ts";
import type { Findings } from "../findings.ts";
import { isForeignPayload } from "../rdb/foreign.ts";
import { corrupted } from "../rdb/input.ts";
import { missingDatabase } from "../rdb/scanner.ts";
import { owns } from "../shards.ts";
import type { Lane } from "../target.ts";
import { CommandReader } from "./command-reader.ts";
import { withMovedExpiry } from "./moved-expiry.ts";
import { checkOwnSlots, routed } from "./routing.ts";
import { forClients } from "./stream-commands.ts";

/** A place in the stream of changes, and the database that is selected there. */
export interface ChangePlace {
  readonly position: number;
  readonly database: number;
}

/** The place is that after the commands. */
export interface Changes extends ChangePlace {
  /** Commands, among them SELECT. None for messages between the servers. */
  readonly commands: readonly (readonly Word[])[];
}

/** Commands that concern only the connection between the two servers. */
const connectionCommands = new Set(["ping", "replconf"]);

/** Commands that Redis sends to replicas although they do not belong to the writes. */
const otherChanges = new Set([
  ...["publish", "spublish", "pfcount", "script", "eval", "evalsha", "fcall"],
]);

/** Commands that do not concern the selected database. */
const global = new Set(["flushall", "swapdb", "function", "script", "publish", "spublish"]);

function isChange(name: string, words: readonly Buffer[]): boolean {
  // No real source sends it, and it names an address to which keys are sent.
  if (name === "migrate") return false;
  const found = findListed(name);
  const command = found?.subcommands.length ? findListed(`${name}|${words[1]}`) : found;
  return otherChanges.has(name) || command?.categories.includes("write") === true;
}

export const nameOf = (words: readonly Word[]): string => String(words[0]).toLowerCase();

/** The databases that a command names. */
export function databasesIn(words: readonly Word[]): number[] {
  const name = nameOf(words);
  const isDb = (_: Word, n: number) => n > 3 && String(words[n - 1]).toLowerCase() === "db";
  const named =
    name === "select" || name === "swapdb"
      ? words.slice(1, 3)
      : name === "move"
        ? words.slice(2, 3)
        : name === "copy"
          ? words.filter(isDb)
          : [];
  return named.map((word) => Number(String(word)));
}

const shown = (name: string): string =>
  /^[\w.-]{1,40}$/.test(name) ? `the command ${name.toUpperCase()}` : "an unknown command";

export class ChangeReader {
  private readonly reader = new CommandReader();
  private readonly lane: Lane;
  private readonly findings: Findings;
  private position: number;
  private database: number;
  private isOpen = false;
  /** Commands of a transaction whose EXEC has not arrived. */
  private commands: (readonly Word[])[] = [];

  constructor({ position, database }: ChangePlace, lane: Lane, findings: Findings) {
    this.position = position;
    this.database = database;
    this.lane = lane;
    this.findings = findings;
  }

  /**
   * @returns the parts that are complete with these bytes.
   * @throws IMPORT_DATA_DAMAGED, IMPORT_DATA_UNSUPPORTED, IMPORT_SLOTS_MOVED.
   */
  add(bytes: Buffer, nowMs: number): Changes[] {
    const parts: Changes[] = [];
    this.reader.add(bytes, (words, size) => {
      this.position += size;
      if (words.length > 0) this.command(words, nowMs);
      if (this.isOpen) return;
      const { commands, position, database } = this;
      parts.push({ commands, position, database });
      this.commands = [];
    });
    return parts;
  }

  private command(words: readonly Buffer[], nowMs: number): void {
    const name = nameOf(words);
    if (name === "multi" || name === "exec") this.isOpen = name === "multi";
    else if (name === "select") {
      if (!/^(0|[1-9]\d*)$/.test(words.slice(1).join(" ")))
        throw corrupted("SELECT names no database");
      this.database = Number(String(words[1]));
      if (this.database < this.lane.databaseCount) this.commands.push(words);
    } else if (!connectionCommands.has(name)) {
      if (words.length < Math.abs(commandNamed(name)?.arity ?? 0))
        throw corrupted(`${shown(name)} lacks arguments`);
      checkOwnSlots(this.lane, name, words);
      if (!this.isSupported(name, words)) return;
      const own = routed(this.lane, name, words);
      if (own === null) this.leaveOut(`${shown(name)} with keys in different hash slots`, words[1]);
      for (const each of own ?? []) this.commands.push(...this.translated(each, nowMs));
    }
  }

  private leaveOut(kind: string, key: Buffer | undefined): void {
    if (key === undefined) this.findings.unsupported(kind);
    else if (owns(this.lane.group, key))
      this.findings.unsupported(kind, { key, database: this.database });
  }

  /** Reports a command that is not. The key that it replaces or takes away is deleted. */
  private isSupported(name: string, words: readonly Buffer[]): boolean {
    const { databaseCount, group } = this.lane;
    const isHere = this.database < databaseCount;
    const hasKey = !global.has(name) && name !== "flushdb";
    const key = hasKey ? words[name === "xgroup" || name === "bitop" ? 2 : 1] : undefined;
    if (!isChange(name, words)) {
      // Only the commands of other data types begin with a key.
      this.leaveOut(shown(name), findListed(name) === undefined ? key : undefined);
      return false;
    }
    if (name === "flushdb" && !isHere) return false;
    const isForeign = name.startsWith("restore") && isForeignPayload(words[3]);
    const isOutside = databasesIn(words).some((database) => database >= databaseCount);
    if (!isForeign && !isOutside && (isHere || global.has(name))) return true;
    this.leaveOut(
      isForeign ? "an array or a value of a module" : missingDatabase(databaseCount),
      key,
    );
    if (isHere && (isForeign || name === "move") && key !== undefined && owns(group, key))
      this.commands.push(["UNLINK", key]);
    return false;
  }

  private translated(words: readonly Buffer[], nowMs: number): (readonly Word[])[] {
    const name = nameOf(words);
    const { findings, database, lane } = this;
    if (name === "xadd" || name === "xtrim") return forClients(words);
    // Valkey takes any word in the place of FIELDS.
    if (name === "hgetdel") return [["HDEL", words[1], ...words.slice(4)]];
    if (name === "hpersist") return [["HPERSIST", words[1], "FIELDS", ...words.slice(3)]];
    // Each master of a cluster sends the same library.
    if (name === "function" && lane.source.slots !== null) return [repeatable(words)];
    // The key that is renamed or copied may have been skipped, but the other one is replaced.
    const replaces = name === "rename" || (name === "copy" && databasesIn(words).length === 0);
    if (lane.skips && replaces && words.length > 2 && !words[1].equals(words[2]))
      return [["UNLINK", words[2]], words];
    const key = words[name === "msetex" ? 2 : 1];
    return [
      withMovedExpiry(words, { nowMs, shortened: () => findings.shortened({ key, database }) }),
    ];
  }
}

function repeatable(words: readonly Buffer[]): readonly Word[] {
  const action = String(words[1]).toLowerCase();
  if (action === "load") return ["FUNCTION", "LOAD", "REPLACE", words[words.length - 1]];
  const appends = action === "restore" && !/^flush$/i.test(String(words[3]));
  return appends ? [...words.slice(0, 3), "REPLACE"] : words;
}
