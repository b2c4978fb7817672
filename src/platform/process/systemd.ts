/**
 * Tells systemd that a service of `Type=notify` is ready, or why it is not (sd_notify(3)). Node.js
 * has no Unix datagram sockets, so systemd's own program sends the message. The unit needs
 * `NotifyAccess=all`.
 * @module
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { TurnQueue } from "../../base/turn-queue.ts";

/** Keeps the messages in order, so that an old status cannot follow the readiness. */
const turns = new TurnQueue();

export function isService(environment: NodeJS.ProcessEnv): boolean {
  return environment.NOTIFY_SOCKET !== undefined;
}

async function notify(...flags: string[]): Promise<void> {
  // The child inherits no secrets from the node's environment.
  const { NOTIFY_SOCKET, PATH } = process.env;
  const options = { env: { NOTIFY_SOCKET, PATH } };
  await turns.run(() => promisify(execFile)("systemd-notify", flags, options));
}

/** Also clears the status. @throws Node's error if `systemd-notify` is missing or fails. */
export function notifyReady(): Promise<void> {
  return notify("--ready", "--status=");
}

/** A line break would begin another field of the message. @throws as `notifyReady`. */
export function notifyStatus(text: string): Promise<void> {
  return notify(`--status=${text.replace(/\p{Cc}/gu, " ")}`);
}
