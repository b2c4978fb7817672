/**
 * FT.DROPINDEX index [DD]
 *
 * Reply: OK. Removes the definition and its aliases. With DD, the leader first deletes the indexed
 * documents in batches (replica/search/document-deletion.ts), and logs this command afterwards.
 * https://redis.io/docs/latest/commands/ft.dropindex/
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { IndexCatalog } from "../../search/schema/catalog.ts";
import { Args } from "../args.ts";
import { type CommandSpec, defineCommand } from "../command.ts";
import { keysFrom } from "../key-args.ts";
import { defineSearchCommand, SearchCall } from "./define.ts";

/** redis-om 0.3 compares the whole text, including the capital I. */
const unknownIndexToDrop = (): CommandError => new CommandError("Unknown Index name");

export const ftDropindex = defineSearchCommand({
  name: "ft.dropindex",
  code: 0x0f03,
  arity: -2,
  frees: true,
  audited: "server",
  categories: ["search", "dangerous"],
  summary: "Removes a search index, and optionally its documents",
  complexity: "O(1), or O(documents) with DD",
  arguments: "index dd=?",
  parse(reader) {
    const index = reader.name("the index");
    // Older versions of redis-py send an empty argument instead of DD.
    reader.takeOneOf(["DD", ""]);
    if (reader.hasMore) throw reader.unexpected();
    return index;
  },
  run(call, index, reply) {
    const name = call.catalog.resolve(index);
    if (name === undefined) throw unknownIndexToDrop();
    call.definitionToChange(name);
    call.catalog.drop(name);
    reply.ok();
  },
});

/** True for FT.DROPINDEX with DD. */
export function deletesDocuments(spec: CommandSpec | null, args: Args): boolean {
  return spec === (ftDropindex as CommandSpec) && args.count === 2 && args.is(1, "dd");
}

/**
 * Returns the read that precedes the deletion for DD. It takes the same arguments, makes the same
 * checks, and waits until the index is current.
 * @param found - Receives the name of the index.
 */
export function checkForDeletion(found: (name: string) => void): CommandSpec {
  const check: typeof ftDropindex = {
    ...ftDropindex,
    run(context, { args, parsed: index }) {
      const call = new SearchCall(context, ftDropindex as CommandSpec, args, null);
      const handle = call.handleOf(index, unknownIndexToDrop);
      handle.open();
      found(handle.name);
    },
  };
  return check as CommandSpec;
}

interface IndexedKeys {
  readonly name: string;
  /** The stored definition from which the keys were listed. */
  readonly definition: string;
  /**
   * The id of database 0's keyspace, and the last applied log entry, at the time of the listing.
   */
  readonly keyspaceId: number;
  readonly listedAt: number;
  readonly keys: readonly Buffer[];
}

export function indexedKeysArgs({
  name,
  definition,
  keyspaceId,
  listedAt,
  keys,
}: IndexedKeys): Args {
  const words = [name, definition, String(keyspaceId), String(listedAt)];
  return Args.from([...words.map((word) => Buffer.from(word, "latin1")), ...keys]);
}

export const indexChanged = (): CommandError =>
  new CommandError("ERR the index changed while its documents were deleted; repeat the command");

/** Deletes one batch for DD. A key that has changed since the listing is kept. */
export const indexedKeys = defineCommand<IndexedKeys>({
  name: "indexedkeys",
  code: 0x0f10,
  arity: -5,
  flags: ["write"],
  frees: true,
  keys: { first: 0, last: 0, step: 0 },
  group: "server",
  isOwn: true,
  cost: { changes: "replaces" },
  summary: "Delete the documents of a search index",
  parse(args) {
    if (args.count < 4) throw new StrongroomError("FORMAT_RANGE", "documents of an index");
    const [name, definition, keyspaceId, listedAt] = [0, 1, 2, 3].map((n) => args.text(n));
    const keys = keysFrom(args, 4);
    return { name, definition, keyspaceId: Number(keyspaceId), listedAt: Number(listedAt), keys };
  },
  preload: {
    keys({ db }, { keys }, needs) {
      for (const key of keys) needs.read(db, key);
    },
  },
  run({ keyspace, db }, { name, definition, keyspaceId, listedAt, keys }, reply) {
    const isSameIndex = new IndexCatalog(keyspace.indexes).textOf(name) === definition;
    if (!isSameIndex || keyspace.numberOf(keyspaceId) !== db.number) throw indexChanged();
    for (const key of keys) {
      if ((db.modified(key)?.index ?? Infinity) > listedAt) continue;
      db.delete(key);
      db.notify("g", "del", key);
    }
    reply.ok();
  },
});
