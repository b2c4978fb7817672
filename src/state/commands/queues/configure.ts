/**
 * Creates a queue, or replaces its settings. Reply: OK, or `rowsChanged` if the settings no longer
 * equal `from`. An empty `from` stands for a queue that does not exist.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { queuesRow, removedRow } from "../../keyspace/slots/state.ts";
import { rowsChanged } from "../server/change-rows.ts";
import { Catalog } from "./catalog.ts";
import { queueCommand } from "./define.ts";
import { Queue } from "./queue.ts";

export const configureQueue = queueCommand({
  name: "queueconfigure",
  code: 0x0d01,
  summary: "Create a queue or change its settings",
  fields: { from: "bytes", to: "bytes", retentionMs: "number", target: "text" },
  usesCatalog: true,
  run({ internal, slots }, { name, fields: { from, to, retentionMs, target } }, reply) {
    if (slots.all.has(removedRow)) throw new CommandError("ERR the group leaves the cluster");
    const queue = new Queue(internal, name);
    if (!queue.settings.equals(from)) throw new CommandError(rowsChanged);
    queue.settings = to;
    new Catalog(internal).put({ name, retentionMs, target });
    if (!slots.all.has(queuesRow)) slots.set(queuesRow, "yes");
    reply.ok();
  },
});
