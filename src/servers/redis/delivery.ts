/**
 * Attributes the work for a message to its recipient. Hazard: that work runs inside the command or
 * the log entry of another client, who must not be blamed if it hangs or exhausts memory.
 * @module
 */
import { workKind } from "../../replica/api/activity.ts";
import type { Engine } from "../../replica/api/engine-api.ts";
import type { ClientConnection } from "./client-connection.ts";

/** The commands that are blocked if a delivery crashes the node repeatedly. */
const commands = {
  channels: { name: "subscribe" },
  patterns: { name: "psubscribe" },
  shardChannels: { name: "ssubscribe" },
  tracking: { name: "client|tracking" },
  monitor: { name: "monitor" },
} as const;

/** Calls `work` with the recipient. */
export function deliverTo<Result>(
  { activity }: Pick<Engine, "activity">,
  recipient: ClientConnection,
  kind: keyof typeof commands,
  work: (recipient: ClientConnection) => Result,
): Result {
  const { name } = recipient.session.user;
  const outer = activity.enterCommand(workKind.delivery, commands[kind], name);
  try {
    return work(recipient);
  } finally {
    activity.leave(outer);
  }
}
