/**
 * XGROUP SETID key group id | $ [ENTRIESREAD entries-read]
 *
 * Sets the id after which the group continues to read. Reply: OK.
 * https://redis.io/docs/latest/commands/xgroup-setid/
 * @module
 */
import { defineCommand } from "../../command.ts";
import { subcommandSyntax } from "../../container.ts";
import { edgeAt } from "../ids.ts";
import {
  existingGroup,
  type PositionCall,
  parsePosition,
  possibleReads,
  preloadKey,
} from "./options.ts";

export const setid = defineCommand<PositionCall>({
  name: "xgroup|setid",
  code: 0x0a06,
  arity: -5,
  flags: ["write"],
  keys: { first: 2, last: 2, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  group: "stream",
  since: "5.0.0",
  summary: "Makes a group continue after a different id",
  complexity: "O(log N)",
  arguments: "key@0 group id-selector{id|new-id='$'} entriesread~entries-read:integer=?",
  parse: (args) => parsePosition(args, false),
  preload: { keys: preloadKey },
  run({ db }, parsed, reply) {
    const { args, key, entriesRead } = parsed;
    const group = existingGroup(db, parsed);
    if (args.count > 5) throw subcommandSyntax("xgroup", "setid");
    group.lastId = args.is(2, "$") ? group.stream.header.lastId : edgeAt(args, 2);
    group.entriesRead = possibleReads(group.stream, entriesRead);
    group.save();
    reply.ok();
    db.notify("t", "xgroup-setid", key);
  },
});
