/**
 * The commands that send messages, and those whose replies must follow the messages that were
 * published before them. In a cluster, both may have to wait for `GroupMessaging`.
 * @module
 */
import type { Args } from "../../../state/commands/args.ts";
import type { TableEntry } from "../context.ts";
import { type PubSub, switchChannel } from "../pubsub-api.ts";
import type { Session } from "../session.ts";
import { subscriptions } from "./session.ts";

const joining = new Set(["subscribe", "psubscribe", "ssubscribe"]);
const leaving = new Set(["unsubscribe", "punsubscribe", "sunsubscribe", "reset", "quit"]);

/** True for PUBLISH and SPUBLISH, which change neither the data nor the session. */
export const isPublish = ({ name }: TableEntry): boolean =>
  name === "publish" || name === "spublish";

/** An upper bound on this node's receivers of a PUBLISH or SPUBLISH with these arguments. */
export const receiversOf = (pubsub: PubSub, args: Args): number =>
  pubsub.isEmpty ? 0 : pubsub.candidateCount(args.text(0));

/** True for an EXEC that contains PUBLISH or a script. */
export function isPublishingExec({ name }: TableEntry, { transaction }: Session): boolean {
  if (name !== "exec" || transaction === null || transaction.aborted) return false;
  return transaction.publishes || transaction.commands.some(({ spec }) => spec?.runsScripts);
}

export const isSubscribe = ({ name }: TableEntry): boolean => joining.has(name);

/**
 * True for a Sentinel client that listens for failovers, which it must do without a leader.
 * @param added - The channels of a SUBSCRIBE that has not run yet.
 */
export function isSentinelListener(session: Session, added: readonly string[] = []): boolean {
  const { channels } = session;
  if (!channels.has(switchChannel) && !added.includes(switchChannel)) return false;
  const areEvents = [...channels, ...added].every((name) => /^[+-]/.test(name));
  return areEvents && subscriptions(session) === channels.size;
}

/** True if a Sentinel client begins or ends to listen with this command. */
export function isOfSentinelListener({ name }: TableEntry, args: Args, session: Session): boolean {
  if (name !== "subscribe") return leaving.has(name) && isSentinelListener(session);
  const added = Array.from({ length: args.count }, (_, n) => args.beginning(n, 64));
  return isSentinelListener(session, added);
}

/** True if the client must have received all earlier messages before this command runs. */
export function followsMessages(entry: TableEntry, args: Args, session: Session): boolean {
  const { name } = entry;
  if (joining.has(name)) return !isOfSentinelListener(entry, args, session);
  if (subscriptions(session) === 0 || (name !== "ping" && !leaving.has(name))) return false;
  return !isSentinelListener(session);
}
