/**
 * Finds a command by the bytes of its name in any case, without creating a string.
 * @module
 */

import { assert } from "../../../base/assert.ts";
import { CommandAccess } from "../../../state/acl/access.ts";
import { type CommandSpec, isWrite } from "../../../state/commands/command.ts";
import { CommandRenames, newNameBytesMax } from "../../../state/commands/renames.ts";
import type { CommandTable, ServerCommand, TableEntry } from "../context.ts";

const bucketCount = 2048;

/** `| 0x20` also maps some other bytes to the same value. `same` then compares exactly. */
function hash(buffer: Uint8Array, start: number, end: number): number {
  let value = end - start;
  for (let i = start; i < end; i++) value = (value * 31 + (buffer[i] | 0x20)) & 0xffffff;
  return value & (bucketCount - 1);
}

function same(name: Uint8Array, buffer: Uint8Array, start: number, end: number): boolean {
  if (name.length !== end - start) return false;
  for (let i = 0; i < name.length; i++) {
    const byte = buffer[start + i];
    if ((byte >= 65 && byte <= 90 ? byte + 32 : byte) !== name[i]) return false;
  }
  return true;
}

const emptyStats = () => ({ calls: 0, runs: 0, usec: 0, rejected: 0, failed: 0 });

function dataEntry(spec: CommandSpec): TableEntry {
  const flags = new Set<string>(spec.flags);
  const subcommands = spec.subcommands?.map(
    (sub) => [sub.name.slice(spec.name.length + 1), dataEntry(sub)] as const,
  );
  return {
    name: spec.name,
    arity: spec.arity,
    flags,
    isWrite: isWrite(spec),
    access: new CommandAccess(spec.name, isWrite(spec), spec),
    spec,
    server: null,
    subcommands: subcommands === undefined ? null : new Map(subcommands),
    stats: emptyStats(),
    timed: !flags.has("fast") && !isWrite(spec),
  };
}

function serverEntry(command: ServerCommand, container = ""): TableEntry {
  const name = container + command.name;
  const subcommands = command.subcommands?.map(
    (sub) => [sub.name, serverEntry(sub, `${name}|`)] as const,
  );
  return {
    name,
    arity: command.arity,
    flags: new Set(command.flags),
    isWrite: false,
    access: new CommandAccess(name, false, command),
    spec: null,
    server: command,
    subcommands: subcommands === undefined ? null : new Map(subcommands),
    stats: emptyStats(),
    timed: command.when !== "at-once",
  };
}

class Table implements CommandTable {
  readonly entries: readonly TableEntry[];
  readonly all: readonly TableEntry[];
  readonly renames: CommandRenames;
  private readonly buckets: { name: Uint8Array; entry: TableEntry }[][] = [];
  private readonly names = new Map<string, TableEntry>();

  constructor(entries: readonly TableEntry[], renames: CommandRenames) {
    this.renames = renames;
    this.entries = entries.filter(({ name }) => renames.nameOf(name) !== "");
    this.all = entries.flatMap((entry) => [entry, ...(entry.subcommands?.values() ?? [])]);
    for (let i = 0; i < bucketCount; i++) this.buckets.push([]);
    for (const entry of entries) {
      assert(!this.names.has(entry.name), "two commands have the same name");
      this.names.set(entry.name, entry);
    }
    for (const entry of this.entries) {
      const name = Buffer.from(renames.nameOf(entry.name), "latin1");
      this.buckets[hash(name, 0, name.length)].push({ name, entry });
    }
  }

  find(buffer: Buffer, start: number, end: number): TableEntry | null {
    if (end - start > newNameBytesMax) return null;
    const bucket = this.buckets[hash(buffer, start, end)];
    for (let i = 0; i < bucket.length; i++)
      if (same(bucket[i].name, buffer, start, end)) return bucket[i].entry;
    return null;
  }

  byName(name: string): TableEntry | null {
    const [container, sub] = name.toLowerCase().split("|");
    const entry = this.names.get(container) ?? null;
    return sub === undefined ? entry : (entry?.subcommands?.get(sub) ?? null);
  }
}

export function makeTable(
  data: readonly CommandSpec[],
  server: readonly ServerCommand[],
  renames = CommandRenames.none,
): CommandTable {
  const entries = [...data.map(dataEntry), ...server.map((command) => serverEntry(command))];
  return new Table(entries, renames);
}
