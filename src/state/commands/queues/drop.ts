/**
 * Deletes a queue with its messages and its tasks, in constant time. Reply: OK.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { queuesRow } from "../../keyspace/slots/state.ts";
import { Catalog } from "./catalog.ts";
import { queueCommand } from "./define.ts";
import { noQueue, treeKey } from "./queue.ts";

export const dropQueue = queueCommand({
  name: "queuedrop",
  code: 0x0d03,
  summary: "Delete a queue",
  frees: true,
  pages: "named",
  usesCatalog: "only",
  run({ internal, slots }, { name }, reply) {
    const catalog = new Catalog(internal);
    if (catalog.get(name) === null) throw new CommandError(noQueue);
    const isLast = catalog.count === 1;
    catalog.remove(name);
    internal.delete(treeKey(name));
    if (isLast) slots.set(queuesRow, "");
    reply.ok();
  },
});
