/**
 * FT.ALTER index SCHEMA ADD field type …
 *
 * Reply: OK. Each node rebuilds the index with the new fields.
 * https://redis.io/docs/latest/commands/ft.alter/
 * @module
 */
import { Schema } from "../../search/schema/schema.ts";
import { defineSearchCommand, unknownIndex } from "./define.ts";
import { parseFields } from "./field-syntax.ts";

export const ftAlter = defineSearchCommand({
  name: "ft.alter",
  code: 0x0f02,
  arity: -5,
  summary: "Adds fields to a search index",
  complexity: "O(1); the rebuild reads every key of the database",
  arguments: "index schema= field=ADD*",
  parse(reader) {
    const index = reader.name("the index");
    if (!reader.take("SCHEMA") || !reader.take("ADD")) throw reader.unexpected(["SKIPINITIALSCAN"]);
    // The defaults of a field depend on the index, so `run` reads the rest.
    return { index, reader };
  },
  run(call, { index, reader }, reply) {
    const name = call.catalog.resolve(index);
    if (name === undefined) throw unknownIndex();
    const old = call.definitionToChange(name);
    const definition = { ...old, fields: parseFields(reader, old.keyType, old.fields) };
    // Compiling the definition validates its paths and the names of its fields.
    new Schema(definition, call.context.keyspace.budget, call.context.keyspace);
    call.catalog.put(name, definition);
    reply.ok();
  },
});
