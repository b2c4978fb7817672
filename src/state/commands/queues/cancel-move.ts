/**
 * Cancels a message move task. Reply: the number of messages that it has moved, or nil if no such
 * task is running.
 * @module
 */
import { Catalog } from "./catalog.ts";
import { queueCommand } from "./define.ts";
import { Queue } from "./queue.ts";

export const cancelMove = queueCommand({
  name: "queuecancelmove",
  code: 0x0d0b,
  summary: "Stop moving the messages of a dead-letter queue",
  frees: true,
  fields: { id: "id" },
  usesCatalog: true,
  run({ internal }, { name, fields: { id } }, reply) {
    Queue.open(internal, name);
    const catalog = new Catalog(internal);
    const [task] = catalog.tasks(name);
    if (task?.status !== "RUNNING" || task.id !== id) return reply.nil();
    catalog.putTask(name, { ...task, status: "CANCELLED" });
    reply.integer(task.moved);
  },
});
