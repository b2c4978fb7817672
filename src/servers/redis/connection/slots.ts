/**
 * Sends clients to the node that owns the hash slot of their keys, as in Redis Cluster. Only a
 * cluster with several groups needs this. The check must happen in the tick in which a command is
 * submitted, because the slot may be given away later.
 * @module
 */

import {
  crossing,
  dividedRefusal,
  joinSlots,
  noSlot,
  slotOfKeys,
} from "../../../state/acl/slots.ts";
import type { Args } from "../../../state/commands/args.ts";
import { slotOf } from "../../../state/commands/slot.ts";
import type { ClientConnection } from "../client-connection.ts";
import { addressOf, usesTls } from "../cluster-api.ts";
import type { ConnectionServer } from "../connection-api.ts";
import type { TableEntry } from "../context.ts";
import type { Transaction } from "../session.ts";

const crossSlot = "CROSSSLOT Keys in request don't hash to the same slot";
const down = "CLUSTERDOWN Hash slot not served; the command was not executed, try again";
const otherDatabase =
  "ERR a cluster with several groups has only database 0; the command was not executed. Send " +
  "SELECT 0, or connect without a database number";

/** Null if there is nothing to check. A node that does not know its slots relays to the leader. */
export function slotTableOf({ engine }: Pick<ConnectionServer, "engine">): Uint8Array | null {
  return engine.known?.slots.table ?? null;
}

/** True for an error that tells the client to try another node, or to retry later. */
export function isRedirection(error: string): boolean {
  return /^(MOVED|CROSSSLOT|CLUSTERDOWN) /.test(error);
}

/**
 * The slot of the commands that EXEC would run.
 * @param spanned - Slots that count as a single slot, or null if there are none.
 */
function slotOfTransaction(
  server: ConnectionServer,
  { commands }: Transaction,
  spanned: Uint8Array | null,
): number {
  let slot = noSlot;
  for (const { spec, args } of commands) {
    const entry = spec === null ? undefined : server.entryOf.get(spec);
    const next = entry === undefined ? noSlot : slotOfKeys(entry.access, args);
    if (spanned?.[slot] !== 1 || spanned[next] !== 1) slot = joinSlots(slot, next);
  }
  return slot;
}

/** The error for a transaction whose commands were queued before the slots were divided. */
function queuedRefusal(server: ConnectionServer, { commands }: Transaction): string | null {
  for (const { spec, db, args } of commands) {
    if (spec === null) continue;
    if (db !== 0) return otherDatabase;
    const entry = server.entryOf.get(spec);
    const refusal = entry === undefined ? null : dividedRefusal(entry.access, args);
    if (refusal !== null) return refusal;
  }
  return null;
}

/**
 * True if this node accepts a command for its group's slots. While there is no leader, the command
 * waits here, as in a cluster with one group.
 */
function isServed(
  { relays, cluster }: ConnectionServer,
  { session, transport }: ClientConnection,
  entry: TableEntry,
): boolean {
  if (!relays || transport.followsNoRedirection === true) return true;
  const { leader = null, self } = cluster?.view ?? {};
  if (leader?.alive !== true || leader.incarnation === self?.incarnation) return true;
  if (entry.access.keySpecs[0]?.flags === "not_key") return true;
  const writes = entry.name === "exec" ? session.transaction?.writes : entry.flags.has("write");
  return session.localReads && writes !== true && cluster?.view.mayReadLocally === true;
}

/** Redirects the client to the leader of the group that owns the slot. */
function redirection(server: ConnectionServer, client: ClientConnection, slot: number): string {
  const { cluster, settings } = server;
  const tls = usesTls(settings, client.transport.localAddress);
  const isOwn = slotTableOf(server)?.[slot] === 1;
  const groups = cluster?.view.groups ?? null;
  const other = groups?.all.find(({ group, slots }) => group !== groups.own && slots[slot] === 1);
  const leader = isOwn ? cluster?.view.leader : other?.leader;
  if (leader?.alive === true) return `MOVED ${slot} ${addressOf(leader, tls)}`;
  void groups?.refresh();
  return down;
}

/** The error for a command whose keys belong to other nodes, or null if this node may run it. */
export function slotError(
  server: ConnectionServer,
  client: ClientConnection,
  entry: TableEntry,
  args: Args,
): string | null {
  // Commands that wait for a slot migration to finish are checked again afterwards.
  return server.pause.holds("read") ? null : presentSlotError(server, client, entry, args);
}

/** Like `slotError`, but it also applies while clients are paused. */
export function presentSlotError(
  server: ConnectionServer,
  client: ClientConnection,
  entry: TableEntry,
  args: Args,
): string | null {
  const table = slotTableOf(server);
  if (table === null) return null;
  const { transaction, watches, spansSlots } = client.session;
  const isExec = entry.name === "exec" && transaction !== null;
  // The connection may have selected another database before the slots were divided.
  if (entry.spec !== null && (transaction ?? client.session).db !== 0) return otherDatabase;
  const refusal = isExec ? queuedRefusal(server, transaction) : null;
  if (refusal !== null) return refusal;
  // Only another node knows whether the watched key has changed in the meantime.
  const gone = isExec && watches.find(({ key }) => table[slotOf(key)] === 0);
  if (gone) return redirection(server, client, slotOf(gone.key));
  const slot = isExec
    ? slotOfTransaction(server, transaction, spansSlots ? table : null)
    : slotOfKeys(entry.access, args);
  if (slot === crossing) return crossSlot;
  const isHere = slot === noSlot || (table[slot] === 1 && isServed(server, client, entry));
  return isHere ? dividedRefusal(entry.access, args) : redirection(server, client, slot);
}
