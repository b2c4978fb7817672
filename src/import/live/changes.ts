/**
 * Splits the source's replication stream into parts that the target must apply atomically: single
 * commands, and everything between MULTI and EXEC. Hazard: the source, or an attacker between it
 * and this process, could send CONFIG SET or ACL SETUSER. Only data changes are therefore applied.
 * @module
 */

import type { Word } from "../../resp/requests.ts";
import { findListed } from "../../state/acl/catalog.ts";
import { commandNamed } from "../../state/commands/table.ts";
import { blobTypes } from "../../state/commands/value-types/table.ts";
import { type Findings, keyText } from "../findings.ts";
import { isForeignPayload } from "../rdb/foreign.ts";
import { corrupted } from "../rdb/input.ts";
import { readablePayload, withKnownVersion } from "../rdb/newer.ts";
import { missingDatabase } from "../rdb/scanner.ts";
import { isSeriesPayload, levelTooLow, splitRestore } from "../rdb/series.ts";
import { owns } from "../shards.ts";
import type { Route } from "../target.ts";
import { CommandReader } from "./command-reader.ts";
import { checkOwnSlots, keysOf, routed } from "./routing.ts";
import { lacksTime, mayCreateSeries, requireSeries } from "./series-commands.ts";
import { withShiftedExpiry } from "./shifted-expiry.ts";
import { forClients } from "./stream-commands.ts";

/** A position in the replication stream, and the database that is selected there. */
interface ChangePosition {
  readonly position: number;
  readonly database: number;
}

/** The position is the one after the commands. */
export interface Changes extends ChangePosition {
  /** The commands, including SELECT. Empty for control messages between the servers. */
  readonly commands: readonly (readonly Word[])[];
}

/** Commands that only concern the replication link. */
const connectionCommands = new Set(["ping", "replconf"]);

/**
 * Commands that change search indexes, including the variants that Redis replicates. The documents
 * that FT.DROPINDEX deletes arrive as separate commands.
 */
const indexCommands = /^_?ft\._?(create|alter|alias(add|update|del)|drop(index)?)(ifn?x)?$/;

/** Commands that Redis replicates although they are not classified as writes. */
const otherChanges = new Set([
  ...["publish", "spublish", "pfcount", "script", "eval", "evalsha", "fcall"],
]);

/** Commands that do not depend on the selected database. */
const global = new Set(["flushall", "swapdb", "function", "script", "publish", "spublish"]);

function isChange(name: string, words: readonly Buffer[]): boolean {
  // No real source sends this command, and it specifies an address to which keys are sent.
  if (name === "migrate") return false;
  const found = findListed(name);
  const command = found?.subcommands.length ? findListed(`${name}|${words[1]}`) : found;
  return otherChanges.has(name) || command?.categories.includes("write") === true;
}

export const nameOf = (words: readonly Word[]): string => String(words[0]).toLowerCase();

/** The databases that a command refers to. */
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

/** A newer source replicates payloads with its own RDB version. */
function withReadablePayload(words: readonly Buffer[]): readonly Buffer[] {
  const name = nameOf(words);
  if (name.startsWith("restore") && words.length > 3)
    return words.with(3, readablePayload(words[3]));
  const hasLibraries = name === "function" && nameOf(words.slice(1)) === "restore";
  return hasLibraries && words.length > 2 ? words.with(2, withKnownVersion(words[2])) : words;
}

export class ChangeReader {
  private readonly reader = new CommandReader();
  private readonly route: Route;
  private readonly findings: Findings;
  private position: number;
  private database: number;
  private isOpen = false;
  /** The commands of a transaction whose EXEC has not arrived yet. */
  private commands: (readonly Word[])[] = [];

  constructor({ position, database }: ChangePosition, route: Route, findings: Findings) {
    this.position = position;
    this.database = database;
    this.route = route;
    this.findings = findings;
  }

  /**
   * @returns the parts that these bytes complete.
   * @throws IMPORT_DATA_DAMAGED, IMPORT_DATA_UNSUPPORTED, IMPORT_FORMAT_UNKNOWN,
   *   IMPORT_SLOTS_MOVED.
   */
  add(bytes: Buffer, nowMs: number): Changes[] {
    const parts: Changes[] = [];
    this.reader.add(bytes, (words, size) => {
      this.position += size;
      if (words.length > 0) this.command(withReadablePayload(words), nowMs);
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
        throw corrupted("SELECT has an invalid database number");
      this.database = Number(String(words[1]));
      if (this.database < this.route.databaseCount) this.commands.push(words);
    } else if (indexCommands.test(name)) this.findings.skipsIndexes();
    else if (!connectionCommands.has(name)) {
      if (words.length < Math.abs(commandNamed(name)?.arity ?? 0))
        throw corrupted(`${shown(name)} lacks arguments`);
      checkOwnSlots(this.route, name, words);
      if (name.startsWith("restore") && words.length > 3 && isSeriesPayload(words[3]))
        this.restoreSeries(words, nowMs);
      else if (this.isSupported(name, words)) this.take(name, words, nowMs);
    }
  }

  private take(name: string, words: readonly Buffer[], nowMs: number): void {
    const own = routed(this.route, name, words);
    if (own === null) this.omit(`${shown(name)} with keys in different hash slots`, words[1]);
    for (const each of own ?? []) this.commands.push(...this.translated(each, nowMs));
  }

  private restoreSeries(words: readonly Buffer[], nowMs: number): void {
    const [, key] = words;
    if (!owns(this.route.group, key)) return;
    const commands = splitRestore(words, this.database, this.findings);
    if (typeof commands === "string") {
      this.omit(commands, key);
      if (this.database < this.route.databaseCount) this.commands.push(["UNLINK", key]);
    } else if (commands.every((each) => this.isSupported("restore", each)))
      for (const each of commands) this.take(nameOf(each), each, nowMs);
  }

  private omit(kind: string, key: Buffer | undefined): void {
    if (key === undefined) this.findings.unsupported(kind);
    else if (owns(this.route.group, key))
      this.findings.unsupported(kind, { key, database: this.database });
  }

  /** Reports an unsupported command, and deletes the key that it replaces or removes. */
  private isSupported(name: string, words: readonly Buffer[]): boolean {
    const { databaseCount, group } = this.route;
    const isHere = this.database < databaseCount;
    const hasKey = !global.has(name) && name !== "flushdb";
    const key = hasKey ? words[name === "xgroup" || name === "bitop" ? 2 : 1] : undefined;
    if (!isChange(name, words)) {
      // Only commands for unsupported data types are known to start with a key.
      this.omit(shown(name), findListed(name) === undefined ? key : undefined);
      return false;
    }
    if (name === "flushdb" && !isHere) return false;
    const lacksSeries = !this.findings.storesSeries && name.startsWith("ts.");
    const refused = lacksSeries ? levelTooLow : this.lookalikeOf(name, words);
    if (refused !== undefined) {
      this.omit(refused, key);
      return false;
    }
    const excess = this.findings.excessOf(words);
    if (excess !== null) {
      const keys = keysOf(words).flatMap((one) => (one.isChanged ? [one.key] : []));
      for (const one of keys.length === 0 ? [undefined] : keys) this.omit(excess, one);
      const storable = keys.filter((one) => owns(group, one) && !this.findings.excessOf([one]));
      if (isHere) this.commands.push(...storable.map((one) => ["UNLINK", one]));
      return false;
    }
    const isForeign = name.startsWith("restore") && isForeignPayload(words[3]);
    const isOutside = databasesIn(words).some((database) => database >= databaseCount);
    if (!isForeign && !isOutside && (isHere || global.has(name))) return true;
    this.omit(isForeign ? "an array or a module value" : missingDatabase(databaseCount), key);
    if (isHere && (isForeign || name === "move") && key !== undefined && owns(group, key))
      this.commands.push(["UNLINK", key]);
    return false;
  }

  /**
   * Names the type that a command changes, if it only shares its commands with one of ours. The
   * command would create a value that lacks the earlier changes.
   */
  private lookalikeOf(name: string, words: readonly Buffer[]): string | undefined {
    const group = commandNamed(name)?.group;
    const lookalike = blobTypes.find(({ module }) => module.group === group)?.lookalike;
    if (lookalike === undefined) return undefined;
    const { noun } = lookalike;
    return this.findings.hasMet(noun) || lookalike.isCreatedBy(words) ? noun : undefined;
  }

  private translated(words: readonly Buffer[], nowMs: number): (readonly Word[])[] {
    const name = nameOf(words);
    const { findings, database, route } = this;
    if (name === "xadd" || name === "xtrim") return forClients(words);
    if (mayCreateSeries(name)) return this.seriesWrite(words);
    // Valkey accepts any word in place of FIELDS.
    if (name === "hgetdel") return [["HDEL", words[1], ...words.slice(4)]];
    if (name === "hpersist") return [["HPERSIST", words[1], "FIELDS", ...words.slice(3)]];
    // Every master in a cluster sends the same library.
    if (name === "function" && route.source.slots !== null) return [repeatable(words)];
    // The key being renamed or copied may have been skipped, but the destination key is still
    // replaced.
    const replaces = name === "rename" || (name === "copy" && databasesIn(words).length === 0);
    if (route.skips && replaces && words.length > 2 && !words[1].equals(words[2]))
      return [["UNLINK", words[2]], words];
    const key = words[name === "msetex" ? 2 : 1];
    return [
      withShiftedExpiry(words, { nowMs, shortened: () => findings.shortened({ key, database }) }),
    ];
  }

  private seriesWrite(words: readonly Buffer[]): (readonly Word[])[] {
    const { findings, database } = this;
    const [, key] = words;
    // A running source is asked for the result instead.
    if (lacksTime(words) && !findings.isSourceRunning)
      findings.alters(
        `retimed: ${keyText({ key, database })}: the file lacks the time of an increment, ` +
          "which therefore has that of the import",
      );
    return findings.rereadsNewSeries ? [requireSeries(key), words] : [words];
  }
}

function repeatable(words: readonly Buffer[]): readonly Word[] {
  const action = String(words[1]).toLowerCase();
  if (action === "load") return ["FUNCTION", "LOAD", "REPLACE", words[words.length - 1]];
  const appends = action === "restore" && !/^flush$/i.test(String(words[3]));
  return appends ? [...words.slice(0, 3), "REPLACE"] : words;
}
