/**
 * XGROUP DESTROY key group
 *
 * Deletes a consumer group. Reply: 1 if it existed, else 0.
 * https://redis.io/docs/latest/commands/xgroup-destroy/
 * @module
 */
import { groupOf } from "../../../keyspace/streams/groups.ts";
import { defineCommand } from "../../command.ts";
import { type GroupCall, parseGroup, preloadKey, streamOrError } from "./options.ts";

export const destroy = defineCommand<GroupCall>({
  name: "xgroup|destroy",
  code: 0x0a07,
  arity: 4,
  flags: ["write"],
  keys: { first: 2, last: 2, step: 1 },
  keySpecs: [{ flags: "RW delete" }],
  frees: true,
  group: "stream",
  since: "5.0.0",
  summary: "Deletes a group with its consumers",
  complexity: "O(log N + pending entries)",
  arguments: "key@0 group",
  parse: parseGroup,
  preload: { keys: preloadKey },
  run({ db }, { key, name }, reply) {
    const group = groupOf(streamOrError(db, key), name);
    group?.stream.records.requireRemovalBudget(3 * group.pendingCount() + 2 * group.consumerCount);
    reply.integer(group === null ? 0 : 1);
    if (group === null) return;
    group.delete();
    db.notify("t", "xgroup-destroy", key);
    db.wake(key);
  },
});
