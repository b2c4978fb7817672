/**
 * Decides whether a command is refused: the checks of processCommand in Redis 7.0 (server.c), in
 * the same order and with the same messages. Quoted parts of the request are truncated, and are
 * latin1.
 * @module
 */

import { isLoopbackEndpoint } from "../../../base/address.ts";
import type { RespParser } from "../../../resp/parser.ts";
import type { Args } from "../../../state/commands/args.ts";
import { type CommandSpec, isWrite } from "../../../state/commands/command.ts";
import { arityFits, arityText, noReplicas, outOfMemory } from "../../../state/commands/errors.ts";
import { importClientName } from "../../../state/commands/import-record.ts";
import type { ClientConnection } from "../client-connection.ts";
import type { ConnectionServer } from "../connection-api.ts";
import type { ServerContext, TableEntry } from "../context.ts";
import type { Session, Transaction } from "../session.ts";
import { permissionError } from "./permissions.ts";
import { mayWaitLong } from "./run-read.ts";
import { keepsData, scriptLacksMemory } from "./script-flags.ts";
import { needsPassword, subscriptions } from "./session.ts";
import { isRedirection, slotError } from "./slots.ts";

/** Maximum number of request bytes that an error quotes. */
const quotedBytesMax = 128;

/** Stops at the first NUL, like a C string. */
function quoted(buffer: Buffer, start: number, end: number, bytesMax: number): string {
  const text = buffer.toString("latin1", start, Math.min(end, start + bytesMax));
  const zero = text.indexOf("\0");
  return zero < 0 ? text : text.slice(0, zero);
}

/**
 * False for a container such as XGROUP, because only its subcommand determines whether it writes.
 */
export function isPlainData({ server, subcommands }: TableEntry): boolean {
  return server === null && subcommands === null;
}

/** The spec with which a data command runs: XREAD with BLOCK has one of its own. */
export function specFor({ spec }: TableEntry, args: Args): CommandSpec {
  const { blocking } = spec!;
  return blocking?.isMeant(args) === true ? blocking.spec : spec!;
}

/** True for a data command that waits if it finds nothing. */
export function mayBlock(entry: TableEntry, args: Args): boolean {
  return entry.spec !== null && specFor(entry, args).waits !== undefined;
}

/** True for an EXEC without writes. It has no log entry, so the engine replies immediately. */
export function isReadingExec({ name }: TableEntry, { transaction }: Session): boolean {
  return transaction !== null && name === "exec" && !transaction.writes && !transaction.aborted;
}

/**
 * True for an EXEC that copies values, whose estimate must see the client's earlier writes, and for
 * one without writes that cannot run between the writes of a log entry.
 */
function isWaitingExec({ name }: TableEntry, { transaction }: Session): boolean {
  if (transaction === null || name !== "exec") return false;
  const { commands, writes, local } = transaction;
  if (writes) return commands.some(({ spec }) => spec?.cost.changes === "copies");
  return local || commands.some(({ spec }) => spec !== null && mayWaitLong(spec));
}

/**
 * True if a server command must wait for the client's pending writes. With MONITOR all of them do,
 * so that they are shown in order.
 */
export function runsInOrder(server: ServerContext, session: Session, entry: TableEntry): boolean {
  if (entry.server?.when === "in-order" || server.monitors.size > 0) return true;
  return isWaitingExec(entry, session);
}

/**
 * True if the name of a command is the first word of an HTTP request. A browser may have been
 * tricked into sending it (cross-protocol scripting).
 */
export function isHttp(buffer: Buffer, start: number, end: number): boolean {
  return /^(post|host:)$/i.test(buffer.toString("latin1", start, Math.min(end, start + 32)));
}

/** The error for the command that the parser has just read. */
export function unknownCommand({ buffer, starts, ends, argc }: RespParser): string {
  const name = quoted(buffer, starts[0], ends[0], quotedBytesMax);
  let args = "";
  for (let i = 1; i < argc && args.length < quotedBytesMax; i++)
    args += `'${quoted(buffer, starts[i], ends[i], quotedBytesMax - args.length)}' `;
  return `ERR unknown command '${name}'${argc > 1 ? `, with args beginning with: ${args}` : ""}`;
}

/** The reason why a command cannot run. */
interface Refusal {
  readonly entry: TableEntry;
  readonly text: string;
}

/** Finds the subcommand and moves `args` past its name. */
export function subcommandOf(entry: TableEntry, args: Args): TableEntry | Refusal {
  if (entry.subcommands === null || args.count === 0) return entry;
  const name = args.length(0) > 32 ? "" : args.text(0).toLowerCase();
  const found = entry.subcommands.get(name);
  if (found === undefined) return { entry, text: unknownSubcommand(entry.name, args) };
  if (!arityFits(found.arity, args.count)) return { entry: found, text: arityText(found.name) };
  args.first++;
  args.count--;
  return found;
}

function unknownSubcommand(container: string, args: Args): string {
  const name = quoted(args.buffer, args.start(0), args.end(0), quotedBytesMax);
  return `ERR unknown subcommand '${name}'. Try ${container.toUpperCase()} HELP.`;
}

const subscribedCommands = new Set([
  "ping",
  "subscribe",
  "ssubscribe",
  "sunsubscribe",
  "unsubscribe",
  "psubscribe",
  "punsubscribe",
  "quit",
  "reset",
]);

/**
 * These commands affect the node to which the client is connected, and that node cannot run them at
 * EXEC.
 */
const sessionCommands = new Set([
  "auth",
  "client|reply",
  "client|setinfo",
  "client|setname",
  "client|tracking",
  "hello",
  "monitor",
  "psubscribe",
  "ssubscribe",
  "subscribe",
]);

function mayBeQueued({ flags, name }: TableEntry, isRelayed: boolean): boolean {
  return !flags.has("no_multi") && !(isRelayed && sessionCommands.has(name));
}

const debugRefused =
  "ERR DEBUG command not allowed. If the enable-debug-command option is set to " +
  '"local", you can run it from a local connection, otherwise you need to set this option ' +
  "in the configuration file, and then restart the server.";

/** Like `rejectReason`, for a data command on a connection that needs no other checks. */
export function plainRefusal(
  server: ConnectionServer,
  client: ClientConnection,
  entry: TableEntry,
  args: Args,
): string | null {
  const denied = permissionError(server, client, entry, args, "run");
  return denied ?? slotError(server, client, entry, args);
}

/** The engine checks the data commands. An administrator must remain able to lift a block. */
function blockOf({ engine }: ConnectionServer, { user }: Session, entry: TableEntry) {
  const refusal = entry.spec === null ? engine.blockOf(entry, user.name) : null;
  if (refusal === null || entry.flags.has("no_auth") || entry.name === "acl|unblock") return null;
  return refusal;
}

/** The leader decides for the clients of a follower, which may not have seen the import end. */
function importRefusal({ engine, relays }: ConnectionServer, session: Session, entry: TableEntry) {
  const isTrial = session.localReads && !entry.isWrite;
  if (entry.spec === null || relays || isTrial || session.name === importClientName) return null;
  return engine.importGate.refusalOf(entry.spec);
}

/** The complete error text, or null if the command may run or be queued. */
export function rejectReason(
  server: ConnectionServer,
  client: ClientConnection,
  entry: TableEntry,
  args: Args,
): string | null {
  const { session } = client;
  // The client gets no reply, and must not change its user or its reply mode.
  if (session.replica !== null && entry.name !== "replconf")
    return "ERR a replica can only send REPLCONF";
  if (entry.name === "debug" && !debugAllowed(server, client)) return debugRefused;
  if (entry.server?.refusal !== undefined) return entry.server.refusal;
  if (needsPassword(server.users, session) && !entry.flags.has("no_auth"))
    return "NOAUTH Authentication required.";
  // The client's node has already accepted it, and the next commands must not run on their own.
  if (client.relayed && entry.name === "multi") return null;
  if (session.transaction !== null && !mayBeQueued(entry, client.relayed || server.relays))
    return "ERR Command not allowed inside a transaction";
  const moment = session.transaction === null ? "run" : "queue";
  const denied =
    permissionError(server, client, entry, args, moment) ?? blockOf(server, session, entry);
  if (denied !== null) return denied;
  const elsewhere = slotError(server, client, entry, args);
  if (elsewhere !== null) return elsewhere;
  const loading = importRefusal(server, session, entry);
  if (loading !== null) return loading;
  if (server.lacksReplicas && writes(session, entry)) return noReplicas;
  // The engine checks all other writes.
  if (session.transaction !== null && lacksMemory(server, session.transaction, entry, args))
    return outOfMemory;
  if (client.protocol === 2 && subscriptions(session) > 0 && !subscribedCommands.has(entry.name))
    return (
      `ERR Can't execute '${entry.name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / ` +
      "PING / QUIT / RESET are allowed in this context"
    );
  // Redis treats a MONITOR client as a replica.
  if (session.monitor && (mayReplicate(entry) || entry.flags.has("readonly")))
    return "ERR Replica can't interact with the keyspace";
  return null;
}

/**
 * True if `maxmemory` forbids queueing a command, or running a transaction because of its scripts.
 * Subscriptions do not count towards the limit, although Redis gives them the flag "denyoom".
 */
function lacksMemory(
  { engine, relays }: ConnectionServer,
  { commands }: Transaction,
  { name, flags, spec }: TableEntry,
  args: Args,
): boolean {
  if (relays) return false;
  if (name === "exec") return commands.some((one) => scriptLacksMemory(engine, one.spec, one.args));
  if (spec !== null && flags.has("denyoom")) return engine.isOutOfMemory;
  return scriptLacksMemory(engine, spec, args);
}

/**
 * The reply if EXEC was refused. The client must be able to tell whether another node has to run
 * it.
 */
export function execRefusal(reason: string): string {
  if (isRedirection(reason)) return reason;
  return `EXECABORT Transaction discarded because of: ${reason.replace(/^ERR /, "")}`;
}

/** True for a write, and for an EXEC that contains one. */
function writes(session: Session, entry: TableEntry): boolean {
  return entry.name === "exec" ? session.transaction?.writes === true : entry.flags.has("write");
}

/** Writes (including MIGRATE), and the commands with Redis's CMD_MAY_REPLICATE flag. */
export function mayReplicate(entry: TableEntry): boolean {
  return entry.isWrite || ["publish", "spublish", "migrate"].includes(entry.name);
}

/** True if a command must wait for the end of a pause. Monitors and replicas never do. */
export function isPaused(
  { pause, engine }: ConnectionServer,
  session: Session,
  entry: TableEntry,
  args: Args,
): boolean {
  if (!pause.active || session.monitor || session.replica !== null) return false;
  const transaction = entry.name === "exec" ? session.transaction : null;
  if (transaction === null) {
    if (!mayReplicate(entry)) return pause.holds("read");
    return pause.holds(keepsData(engine, entry.spec, args) ? "log entry" : "write");
  }
  const { publishes, writes, commands } = transaction;
  if (!publishes && !writes) return pause.holds("read");
  const changes = commands.some(
    (one) => isWrite(one.spec) && !keepsData(engine, one.spec, one.args),
  );
  return pause.holds(publishes || changes ? "write" : "log entry");
}

function debugAllowed(server: ServerContext, client: ClientConnection): boolean {
  const setting = server.settings.get("enable-debug-command");
  if (setting === "yes") return true;
  return setting === "local" && (client.transport.unix || isLoopbackEndpoint(client.address));
}

const notQueued = new Set(["exec", "discard", "multi", "watch", "quit", "reset"]);

/** True if an open transaction queues this command. */
export function isQueued(entry: TableEntry): boolean {
  return !notQueued.has(entry.name);
}

/** True for a server command that neither reads nor changes the session, and runs on any node. */
export function isStateless({ name, server }: TableEntry): boolean {
  return server?.when === "deferred" || name === "ping" || name === "echo";
}
