/**
 * Tells systemd that a service of `Type=notify` is ready (sd_notify(3)). Node.js has no Unix
 * datagram sockets, so systemd's own program sends the message. The unit needs `NotifyAccess=all`.
 * @module
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";

export function isService(environment: NodeJS.ProcessEnv): boolean {
  return environment.NOTIFY_SOCKET !== undefined;
}

/** @throws Node's error if `systemd-notify` is missing or fails. */
export async function notifyReady(): Promise<void> {
  // The child inherits no secrets from the node's environment.
  const { NOTIFY_SOCKET, PATH } = process.env;
  await promisify(execFile)("systemd-notify", ["--ready"], { env: { NOTIFY_SOCKET, PATH } });
}
