/**
 * ECHO message. The message.
 * @module
 */
import { command } from "../define.ts";

export const echo = command({
  name: "echo",
  arity: 2,
  flags: ["loading", "stale", "fast"],
  group: "connection",
  since: "1.0.0",
  summary: "Replies with its argument",
  arguments: "message",
  when: "at-once",
  run: ({ args, reply }) => reply.bulk(args.bytes(0)),
});
