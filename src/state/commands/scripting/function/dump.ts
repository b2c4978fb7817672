/**
 * FUNCTION DUMP
 *
 * Reply: all libraries in Redis's serialization, for FUNCTION RESTORE.
 * https://redis.io/docs/latest/commands/function-dump/
 * @module
 */
import { defineCommand } from "../../command.ts";
import { sealParts } from "../../rdb/payload.ts";
import { encodeString, encodingUnits } from "../../rdb/strings.ts";
import { librarySources } from "../libraries.ts";

/** RDB_OPCODE_FUNCTION2 of rdb.h: the source of a library follows as a string. */
export const libraryOpcode = 245;

export const dump = defineCommand<null>({
  name: "function|dump",
  code: 0,
  arity: 2,
  flags: ["noscript"],
  keys: { first: 0, last: 0, step: 0 },
  group: "scripting",
  since: "7.0.0",
  summary: "Encodes all libraries as a payload for FUNCTION RESTORE",
  complexity: "O(bytes of all libraries)",
  parse: () => null,
  run(context, _parsed, reply) {
    const libraries = librarySources(context.keyspace);
    for (const { source } of libraries) context.keyspace.budget.pay(encodingUnits(source.length));
    const parts = libraries.flatMap(({ source }) => [
      Buffer.of(libraryOpcode),
      encodeString(source),
    ]);
    reply.bulk(sealParts(parts));
  },
});
