/**
 * Deletes all messages of a queue in constant time. The node frees their pages in the background.
 * The only old page that it needs is the one with the settings, so it also gets rid of corrupted
 * pages. Reply: OK.
 * @module
 */
import { queueCommand } from "./define.ts";
import { Queue, treeKey } from "./queue.ts";

export const purgeQueue = queueCommand({
  name: "queuepurge",
  code: 0x0d02,
  summary: "Delete all messages of a queue",
  frees: true,
  pages: "named",
  run({ internal }, { name }, reply) {
    const old = Queue.open(internal, name);
    const { sequence } = old;
    const settings = Buffer.from(old.settings);
    internal.delete(treeKey(name));
    const queue = new Queue(internal, name);
    queue.sequence = sequence;
    queue.settings = settings;
    reply.ok();
  },
});
