/**
 * FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE]
 *
 * Reply: the libraries whose names match, with their functions.
 * https://redis.io/docs/latest/commands/function-list/
 * @module
 */

import type { Reply } from "../../../../resp/reply.ts";
import { CommandError } from "../../../keyspace/errors.ts";
import { defineCommand } from "../../command.ts";
import { paidMatch } from "../../glob.ts";
import { innerOf } from "../evaluate.ts";
import { type Library, matchingLibraries } from "../libraries.ts";

interface Parsed {
  readonly pattern: Buffer | null;
  readonly withCode: boolean;
}

function writeLibrary({ name, source, functions }: Library, withCode: boolean, reply: Reply): void {
  reply.map(withCode ? 4 : 3);
  reply.bulkText("library_name");
  reply.bulkText(name);
  reply.bulkText("engine");
  reply.bulkText("LUA");
  reply.bulkText("functions");
  reply.array(functions.size);
  for (const { name: each, description, flags } of functions.values()) {
    reply.map(3);
    reply.bulkText("name");
    reply.bulkText(each);
    reply.bulkText("description");
    if (description === null) reply.nil();
    else reply.bulk(Buffer.from(description, "latin1"));
    reply.bulkText("flags");
    reply.set(flags.length);
    for (const flag of flags) reply.simple(flag);
  }
  if (!withCode) return;
  reply.bulkText("library_code");
  reply.bulk(source);
}

export const list = defineCommand<Parsed>({
  name: "function|list",
  code: 0,
  arity: -2,
  flags: ["noscript"],
  keys: { first: 0, last: 0, step: 0 },
  tips: ["nondeterministic_output_order"],
  group: "scripting",
  since: "7.0.0",
  summary: "Shows libraries with their functions, and optionally their source",
  complexity: "O(functions of all libraries)",
  arguments: "library-name-pattern:string=LIBRARYNAME? withcode=?",
  parse(args) {
    let pattern: Buffer | null = null;
    let withCode = false;
    for (let n = 0; n < args.count; n++)
      if (!withCode && args.is(n, "withcode")) withCode = true;
      else if (pattern === null && args.is(n, "libraryname")) {
        if (++n === args.count) throw new CommandError("ERR library name argument was not given");
        pattern = args.bytes(n);
      } else throw new CommandError(`ERR Unknown argument ${args.beginningInC(n)}`);
    return { pattern, withCode };
  },
  run(context, { pattern, withCode }, reply) {
    const { keyspace } = context;
    const matches = (name: string): boolean =>
      pattern === null || paidMatch(keyspace.budget, pattern, Buffer.from(name));
    const found = matchingLibraries(keyspace, innerOf(context).scripts, matches);
    reply.array(found.length);
    for (const library of found) writeLibrary(library, withCode, reply);
  },
});
