/**
 * PING [message]. +PONG, or the message. A subscribed RESP2 client gets an array instead.
 * @module
 */

import { wrongArity } from "../../../../state/commands/errors.ts";
import { subscriptions } from "../../connection/session.ts";
import { command } from "../define.ts";

export const ping = command({
  name: "ping",
  tips: ["request_policy:all_shards", "response_policy:all_succeeded"],
  arity: -1,
  flags: ["fast"],
  group: "connection",
  since: "1.0.0",
  summary: "Replies with PONG or with its argument",
  arguments: "message?",
  when: "at-once",
  run: ({ args, client, reply }) => {
    if (args.count > 1) throw wrongArity("ping");
    if (client.protocol === 2 && subscriptions(client.session) > 0) {
      reply.array(2);
      reply.bulkText("pong");
      reply.bulk(args.count === 0 ? Buffer.alloc(0) : args.bytes(0));
    } else if (args.count === 0) reply.simple("PONG");
    else reply.bulk(args.bytes(0));
  },
});
