/**
 * JSON.DEBUG MEMORY key [path]
 *
 * Reply: the size of each match, which here is the length of its canonical text.
 * https://redis.io/docs/latest/commands/json.debug-memory/
 * @module
 */
import { type CommandSpec, defineCommand } from "../command.ts";
import { defineContainer } from "../container.ts";
import { find, readsDocument, type Target, targetOf } from "./documents.ts";
import { replyForMatches } from "./reading.ts";

const memory = defineCommand<Target>({
  ...readsDocument,
  name: "json.debug|memory",
  arity: -3,
  keys: { first: 2, last: 2, step: 1 },
  since: "1.0.0",
  summary: "Measures JSON values in bytes",
  arguments: "key@0 path?",
  parse: (args) => targetOf(args, "json.debug|memory"),
  run({ db }, target, reply) {
    const found = find(db, target);
    if (found.text === null && found.path.isLegacy) reply.integer(0);
    else replyForMatches(reply, found, ({ start, end }) => reply.integer(end - start));
  },
});

export const debug = defineContainer(
  { name: "json.debug", group: "json", since: "1.0.0", summary: "Inspects JSON documents" },
  [memory as CommandSpec],
);
