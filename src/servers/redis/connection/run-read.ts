/**
 * Runs a read command for a connection, and records its duration and its error.
 * @module
 */

import type { Client } from "../../../replica/api/client-api.ts";
import type { DiskWait } from "../../../replica/api/disk-wait.ts";
import type { Args } from "../../../state/commands/args.ts";
import { type CommandSpec, listsKeys } from "../../../state/commands/command.ts";
import type { ClientConnection } from "../client-connection.ts";
import type { ConnectionServer } from "../connection-api.ts";
import type { TableEntry } from "../context.ts";
import { showCommand } from "../monitor/monitor.ts";

type Reader = ClientConnection & Client & { readonly scriptUser: string | null };

/** True for a read that must not run between the writes of a log entry, where it cannot wait. */
export const mayWaitLong = (spec: CommandSpec): boolean =>
  spec.readKind === "search" || listsKeys(spec);

/** Writes the reply or the error. @returns false if the read must wait for the disk first. */
export function runRead(
  server: ConnectionServer,
  client: Reader,
  entry: TableEntry,
  args: Args,
  db: number,
  wait?: DiskWait,
): boolean {
  const { engine } = server;
  const { scriptUser } = client;
  const isMonitored = server.monitors.size > 0;
  // A query or a listing may have to wait for more than the disk, so it is shown once it has run.
  const isShownFirst = isMonitored && entry.spec!.group !== "search" && !listsKeys(entry.spec!);
  if (isShownFirst) {
    // A command that has to wait for the disk runs again, and must be shown only once.
    if (wait !== undefined && !engine.prepareRead(client, entry.spec!, db, args, scriptUser, wait))
      return false;
    showCommand(server, client, entry, args, db);
  }
  const attempt = isShownFirst ? undefined : wait;
  const calls = server.callsToTime(entry);
  const beginMs = calls > 0 ? server.host.clock.monotonicMs() : 0;
  try {
    const outcome = engine.read(entry.spec!, db, args, client.reply, client, scriptUser, attempt);
    if (outcome === "waiting") return false;
  } catch (error) {
    const text = server.errorText(error);
    server.countError(entry, text);
    client.reply.error(text);
  }
  if (isMonitored && !isShownFirst) showCommand(server, client, entry, args, db);
  if (calls > 0) server.timed(client, entry, args, beginMs, calls);
  return true;
}
