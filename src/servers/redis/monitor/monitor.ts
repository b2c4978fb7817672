/**
 * Writes the lines of MONITOR, in the order in which the commands run. A write is therefore shown
 * when it is applied, not when it arrives. Passwords and administrative commands are not shown.
 * @module
 */

import { Args } from "../../../state/commands/args.ts";
import type { CommandSpec } from "../../../state/commands/command.ts";
import type { ClientConnection } from "../client-connection.ts";
import type { MonitorFeed, ServerContext, TableEntry } from "../context.ts";
import { deliverTo } from "../delivery.ts";
import { actsAsOne } from "../group-calls.ts";
import { nameWords } from "./name-words.ts";
import { isSecret, redacted } from "./redaction.ts";

/** Maximum number of bytes shown of one argument. */
const argumentBytesMax = 64 * 1024;
/** Once a line reaches this length, the remaining arguments are omitted. */
const lineBytesMax = 1 << 20;

/** Quotes a string like Redis's sdscatrepr, without control bytes. */
function quote(text: string): string {
  let out = '"';
  for (const character of text) {
    const code = character.charCodeAt(0);
    const short = { '"': '\\"', "\\": "\\\\", "\n": "\\n", "\r": "\\r", "\t": "\\t" }[character];
    if (short !== undefined) out += short;
    else if (code === 7) out += "\\a";
    else if (code === 8) out += "\\b";
    else if (code < 32 || code > 126) out += `\\x${code.toString(16).padStart(2, "0")}`;
    else out += character;
  }
  return `${out}"`;
}

/** An argument, truncated to `argumentBytesMax`. */
function shown(args: Args, i: number): string {
  const over = args.length(i) - argumentBytesMax;
  const text = quote(args.beginning(i, argumentBytesMax));
  return over > 0 ? `${text}... (${over} more bytes)` : text;
}

/** The line for a command; null if the command is not shown. */
function monitorLine(
  server: ServerContext,
  source: string,
  entry: TableEntry,
  args: Args,
): string | null {
  if (entry.flags.has("admin") || entry.name === "quit") return null;
  const seconds = Math.floor(server.nowMs / 1000);
  const micros = Math.floor((server.nowMs % 1000) * 1000);
  const words = nameWords(entry.name, args).map(quote);
  let i = 0;
  for (let bytes = 0; i < args.count && bytes < lineBytesMax; i++) {
    const word = isSecret(entry.name, args, i) ? quote(redacted) : shown(args, i);
    words.push(word);
    bytes += word.length;
  }
  if (i < args.count) words.push(`... (${args.count - i} more arguments)`);
  const time = `${seconds}.${micros.toString().padStart(6, "0")}`;
  return `${time} [${source}] ${words.join(" ")}`;
}

/** Shows a command that a script has called in a database. */
export function showOfScript(
  server: ServerContext,
  db: number,
  entry: TableEntry,
  args: Args,
): void {
  const line = monitorLine(server, `${db} lua`, entry, args);
  if (line !== null) for (const monitor of server.monitors) send(server, monitor, line);
}

/** Shows a command of a client. */
export function showCommand(
  server: ServerContext,
  client: ClientConnection,
  entry: TableEntry,
  args: Args,
  db = client.session.db,
): void {
  if (server.monitors.size === 0) return;
  // The leader shows the whole transaction.
  if (entry.name === "multi" && server.relays && actsAsOne(server)) return;
  const from = client.transport.unix ? `unix:${client.transport.localAddress}` : client.address;
  const line = monitorLine(server, `${db} ${from}`, entry, args);
  if (line === null) return;
  for (const monitor of server.monitors) {
    // A monitor's own lines must not become elements of the reply of its EXEC.
    if (monitor === client) server.engine.afterTransaction(() => send(server, monitor, line));
    else send(server, monitor, line);
  }
}

/** Shows a command that is sent to the leader, unless the leader's own line will arrive here. */
export function showRelayed(
  server: ServerContext,
  client: ClientConnection,
  entry: TableEntry,
  args: Args,
): void {
  if (server.monitors.size > 0 && !actsAsOne(server)) showCommand(server, client, entry, args);
}

export function monitoringClients({ monitors }: ServerContext): ClientConnection[] {
  return [...monitors].filter((monitor) => typeof monitor !== "function");
}

export function showOfOtherNode(server: ServerContext, lines: readonly string[]): void {
  for (const monitor of monitoringClients(server))
    for (const line of lines) send(server, monitor, line);
}

/** Shows a write that is being applied. */
export function showWrite(
  server: ServerContext,
  client: ClientConnection,
  spec: CommandSpec,
  db: number,
  args: Args,
): void {
  const entry = server.entryOf.get(spec);
  if (entry !== undefined) showCommand(server, client, entry, args, db);
}

/** The name of each client's pending EXEC, as the client wrote it. */
const execNames = new WeakMap<ClientConnection, string>();

/** Call before a transaction is submitted. */
export function prepareExec(server: ServerContext, client: ClientConnection, args: Args): void {
  if (server.monitors.size > 0) execNames.set(client, nameWords("exec", args)[0]);
}

/** Shows EXEC, which follows the commands of its transaction. */
export function showExec(server: ServerContext, client: ClientConnection): void {
  if (server.monitors.size === 0) return;
  const args = new Args();
  args.name = execNames.get(client) ?? "exec";
  showCommand(server, client, server.table.byName("exec") as TableEntry, args);
}

function send(
  { engine }: ServerContext,
  monitor: ClientConnection | MonitorFeed,
  line: string,
): void {
  if (typeof monitor === "function") {
    monitor(line);
    return;
  }
  deliverTo(engine, monitor, "monitor", () => {
    if (monitor.session.replies !== "off") monitor.reply.unmuted((out) => out.simple(line));
    monitor.wake();
  });
}
