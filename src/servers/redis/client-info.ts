/**
 * One line of CLIENT LIST and INFO, with the fields of Redis 8.8 (catClientInfoString in
 * networking.c).
 * @module
 */

import type { ClientConnection } from "./client-connection.ts";
import type { Call, ServerContext } from "./context.ts";

type ClientType = "normal" | "pubsub" | "master" | "replica";

export function typeOf(client: ClientConnection): ClientType {
  const { channels, patterns, shardChannels, replica } = client.session;
  if (replica !== null) return "replica";
  return channels.size + patterns.size + shardChannels.size > 0 ? "pubsub" : "normal";
}

export const secondsSince = ({ nowMs }: ServerContext, ms: number): number =>
  Math.max(Math.floor((nowMs - ms) / 1000), 0);

export function flagsOf(server: ServerContext, client: ClientConnection): string {
  const { session } = client;
  let flags = "";
  if (session.monitor) flags += "O";
  if (session.replica !== null) flags += "S";
  if (typeOf(client) === "pubsub") flags += "P";
  if (session.transaction !== null) flags += "x";
  const isBlocked = server.relays ? client.awaitsElement : client.blocked;
  if (isBlocked || server.pause.has(client)) flags += "b";
  if (session.tracking !== null) flags += "t";
  if (session.tracking?.isBroken) flags += "R";
  if (session.tracking?.mode === "broadcast") flags += "B";
  if (client.transport.unix) flags += "U";
  if (session.noEvict) flags += "e";
  if (session.noTouch) flags += "T";
  return flags === "" ? "N" : flags;
}

/** A connection's memory use, in bytes. */
export function memoryOf({ stats, session }: Pick<ClientConnection, "stats" | "session">): number {
  const input = stats.queryBytes + stats.queryRoomBytes + stats.argumentBytes;
  return input + stats.outputBytes + (session.transaction?.bytes ?? 0);
}

/** The sizes of the running command's arguments and of its request. */
function sizesOf({ args }: Pick<Call, "args">): { argumentBytes: number; requestBytes: number } {
  let argumentBytes = 0;
  let requestBytes = `*${args.first + args.count}\r\n`.length;
  for (let i = 0; i < args.first + args.count; i++) {
    const length = args.ends[i] - args.starts[i];
    argumentBytes += length;
    requestBytes += `$${length}\r\n`.length + length + 2;
  }
  return { argumentBytes, requestBytes };
}

const notRunning = { argumentBytes: 0, requestBytes: 0 };

/** The running command, whose client is null if it is connected to another node. */
export type Asker = Pick<Call, "server" | "args"> & { readonly client: ClientConnection | null };

export function describe(call: Asker | Omit<Asker, "args">, client: ClientConnection): string {
  const { server } = call;
  const { session, stats, totals } = client;
  const { argumentBytes, requestBytes } =
    "args" in call && call.client === client ? sizesOf(call) : notRunning;
  const { transaction } = session;
  const unsent = stats.outputBytes - stats.replyBytes;
  const fields: [string, string | number][] = [
    ["id", client.clientId],
    ["addr", client.address],
    ["laddr", client.transport.localAddress],
    ["fd", client.transport.fd],
    ["name", session.name],
    ["age", secondsSince(server, client.sinceMs)],
    ["idle", secondsSince(server, client.activeMs)],
    ["flags", flagsOf(server, client)],
    ["db", session.db],
    ["sub", session.channels.size],
    ["psub", session.patterns.size],
    ["ssub", session.shardChannels.size],
    ["multi", transaction === null ? -1 : transaction.commands.length],
    ["watch", session.watches.length],
    ["qbuf", stats.queryBytes + requestBytes],
    ["qbuf-free", stats.queryRoomBytes],
    ["argv-mem", stats.argumentBytes + argumentBytes],
    ["multi-mem", transaction === null ? 0 : transaction.bytes],
    // Connections share their reply buffers, so an idle one has none.
    ["rbs", 0],
    ["rbp", 0],
    ["obl", stats.replyBytes],
    ["oll", unsent > 0 ? 1 : 0],
    ["omem", unsent],
    ["omem-shared", 0],
    ["omem-unshared", unsent],
    ["tot-mem", memoryOf(client) + argumentBytes + requestBytes],
    ["events", `${stats.reading ? "r" : ""}${unsent > 0 ? "w" : ""}`],
    ["cmd", client.lastCommand],
    ["user", session.user.name],
    ["redir", session.tracking?.redirect ?? -1],
    ["resp", client.protocol],
    ["lib-name", session.libName],
    ["lib-ver", session.libVersion],
    ["io-thread", 0],
    ["tot-net-in", totals.inputBytes],
    ["tot-net-out", totals.outputBytes],
    // The running command has not completed yet.
    ["tot-cmds", Math.max(0, totals.commands - (call.client === client ? 1 : 0))],
    ["read-events", totals.reads],
    ["avg-pipeline-len-sum", totals.commands],
    ["avg-pipeline-len-cnt", totals.reads],
    // Only Valkey has this field.
    ["capa", session.capabilities],
  ];
  return fields.map(([name, value]) => `${name}=${value}`).join(" ");
}
