/**
 * Starts a task that moves the currently visible messages out of a dead-letter queue (SQS's
 * StartMessageMoveTask). This command only records the task, and the leader then proposes its
 * steps. Reply: the number of messages to move, or nil if the queue already has a running task.
 * @module
 */
import { Catalog } from "./catalog.ts";
import { queueCommand } from "./define.ts";
import { Queue } from "./queue.ts";

export const startMove = queueCommand({
  name: "queuestartmove",
  code: 0x0d09,
  summary: "Start moving the messages of a dead-letter queue",
  fields: { id: "id", destination: "text", rate: "number" },
  usesCatalog: true,
  run({ internal }, { name, fields }, reply) {
    const { counts, nowMs } = Queue.open(internal, name);
    const catalog = new Catalog(internal);
    const [last] = catalog.tasks(name);
    if (last?.status === "RUNNING") return reply.nil();
    catalog.putTask(name, {
      number: (last?.number ?? 0) + 1,
      status: "RUNNING",
      ...fields,
      moved: 0,
      toMove: counts.visible,
      startedMs: nowMs,
      failure: "",
    });
    reply.integer(counts.visible);
  },
});
