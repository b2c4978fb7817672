/**
 * Client-side caching: remembers the keys that clients have read, or the prefixes that they have
 * subscribed to, and tells them which keys have changed
 * (https://redis.io/docs/latest/develop/reference/client-side-caching/). Hazard: a client that is
 * not notified of a change keeps a stale value, so each read is recorded when it runs, before any
 * later change to its keys.
 * @module
 */

import { shortNameBytesMax } from "../../base/long-names.ts";
import type { Client } from "../../replica/api/client-api.ts";
import type { Reply } from "../../resp/reply.ts";
import type { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import type { ClientConnection } from "./client-connection.ts";
import { clientWithId } from "./client-ids.ts";
import { typeOf } from "./client-info.ts";
import type { ServerContext, TableEntry, TrackingTable } from "./context.ts";
import { deliverTo } from "./delivery.ts";
import { PrefixIndex } from "./prefix-index.ts";
import type { Session, Tracking } from "./session.ts";

/** Changed keys with a prefix that have not been announced yet. */
interface Prefix {
  readonly clients: Set<ClientConnection>;
  /** For each key name, the client that last changed the key. */
  changed: Map<string, Client | null>;
}

type Server = Pick<ServerContext, "clients" | "idBase" | "host" | "engine" | "cluster" | "entryOf">;

export const invalidationChannel = "__redis__:invalidate";

/**
 * The table of read keys may use this fraction of the per-request memory limit, up to a maximum.
 */
const tableShare = 1 / 4;
const tableBytesMax = 2 ** 29;
/** The overhead of a key in that table, excluding its name, and of each of its readers. */
const keyOverheadBytes = 64;
const readerBytes = 32;

/** True if the next command's reads are tracked. */
function notesReads({ tracking }: Session): boolean {
  if (tracking === null || tracking.mode === "broadcast") return false;
  if (tracking.mode === "optin") return tracking.caching === true;
  return tracking.mode === "all" || tracking.caching !== false;
}

/** True if clients may keep values of the command's keys. A script may read any keys. */
export function mayRead({ flags, spec }: TableEntry): boolean {
  return flags.has("readonly") || spec?.runsScripts === true;
}

/** True if the keys that this command reads are tracked. */
export function notes(session: Session, entry: TableEntry): boolean {
  return mayRead(entry) && notesReads(session);
}

/** CLIENT CACHING is valid for one command or one transaction. @param command - Its name. */
export function endCaching({ tracking, transaction }: Session, command: string): void {
  if (tracking !== null && transaction === null && !command.startsWith("client|"))
    tracking.caching = null;
}

export class ClientTracking implements TrackingTable {
  /** `tracking-table-max-keys`, or 0 for no limit. */
  keysMax = 1_000_000;
  /** The size of the keys that one tick broadcasts to all clients, which takes about a second. */
  broadcastBytesMax = 128 << 20;
  private readonly server: Server;
  private readonly clients = new Set<ClientConnection>();
  /** Ids of the clients that have read a key. Most keys have only one reader. */
  private readonly readers = new Map<string, number | Set<number>>();
  /** The total number of readers over all keys. */
  private items = 0;
  /** Sum of the lengths of the keys in `readers`. */
  private nameBytes = 0;
  private readonly prefixes = new Map<string, Prefix>();
  /** Reset to null when `prefixes` changes. */
  private index: PrefixIndex | null = null;
  /** Clients whose scripts' reads are tracked. */
  private readonly scripting = new Set<ClientConnection>();
  private isScheduled = false;
  private detach = (): void => {};

  constructor(server: Server) {
    this.server = server;
  }

  get counts(): TrackingTable["counts"] {
    const { clients, readers, items, prefixes } = this;
    const own = [...clients].filter(({ relayed }) => !relayed);
    return { clients: own.length, keys: readers.size, items, prefixes: prefixes.size };
  }

  /** Replaces the client's mode. */
  enable(client: ClientConnection, tracking: Tracking): void {
    if (this.clients.size === 0) this.watch();
    this.clients.add(client);
    client.session.tracking = tracking;
    for (const prefix of tracking.prefixes) {
      const known = this.prefixes.getOrInsertComputed(prefix, () => ({
        clients: new Set(),
        changed: new Map(),
      }));
      known.clients.add(client);
      this.index = null;
    }
    client.refresh();
  }

  private watch(): void {
    this.detach = this.server.engine.attach({
      keysChanged: (keys, by) => this.changed(keys, by),
      scriptCalled: (spec, error, _db, args, by) => this.scriptCalled(spec, error, args, by),
    });
  }

  /** Reports that all keys may have changed. */
  restart(): void {
    if (this.clients.size > 0) this.changed(null, null);
  }

  disable(client: ClientConnection): void {
    const { tracking } = client.session;
    if (tracking === null) return;
    for (const prefix of tracking.prefixes) {
      const known = this.prefixes.get(prefix);
      known?.clients.delete(client);
      if (known?.clients.size === 0) this.prefixes.delete(prefix);
      this.index = null;
    }
    client.session.tracking = null;
    this.clients.delete(client);
    this.scripting.delete(client);
    client.refresh();
    if (this.clients.size > 0) return;
    this.clearReaders();
    this.detach();
  }

  /**
   * Records the keys of the command that is running. A script's keys are recorded when it reads
   * them.
   */
  note(client: ClientConnection, entry: TableEntry, args: Args): void {
    if (isScript(entry)) {
      this.scripting.add(client);
      return;
    }
    // A change to a key with a longer name is announced to all clients.
    const keys = entry.access
      .findKeys(args)
      .filter(({ at }) => args.length(at) <= shortNameBytesMax)
      .map(({ at }) => args.text(at));
    // A read sees the earlier changes of its transaction or script, so they do not invalidate it.
    this.server.engine.afterChanges(() => {
      if (!this.clients.has(client)) return;
      for (const key of keys) this.addReader(key, client.id);
      this.scheduleIfFull();
    });
  }

  beginWrite(client: ClientConnection, entry: TableEntry, args: Args): void {
    // As in Redis, a client is also notified of the change that unblocks it.
    if (isScript(entry) || entry.spec?.blocking !== undefined) this.note(client, entry, args);
  }

  endWrite(client: ClientConnection, entry: TableEntry, args: Args): void {
    this.noteRead(client, entry, args, !isScript(entry));
  }

  noteRead(client: ClientConnection, entry: TableEntry, args: Args, isNoted: boolean): void {
    if (isNoted) this.note(client, entry, args);
    else this.scripting.delete(client);
  }

  private scriptCalled(
    spec: CommandSpec | string,
    error: string | null,
    args: Args,
    by: object | null,
  ): void {
    if (typeof spec === "string") return;
    const client = by as ClientConnection;
    // After other errors, the arguments may not belong to the command.
    if (error !== null && !error.startsWith("WRONGTYPE")) return;
    if (!this.scripting.has(client)) return;
    const entry = this.server.entryOf.get(spec);
    if (entry?.flags.has("readonly") === true) this.note(client, entry, args);
  }

  limit(keysMax: number): void {
    this.keysMax = keysMax;
    this.scheduleIfFull();
  }

  private get isFull(): boolean {
    const { keysMax, readers } = this;
    const bytes = this.nameBytes + readers.size * keyOverheadBytes + this.items * readerBytes;
    const bytesMax = this.server.engine.memoryLimits.temporaryMax * tableShare;
    return (keysMax > 0 && readers.size > keysMax) || bytes > Math.min(bytesMax, tableBytesMax);
  }

  private scheduleIfFull(): void {
    if (this.isFull) this.schedule();
  }

  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    this.server.host.tick(() => {
      this.isScheduled = false;
      this.forgetOldest();
      this.broadcast();
    });
  }

  private addReader(key: string, id: number): void {
    const known = this.readers.get(key);
    const before = countOf(known);
    if (known === undefined) this.nameBytes += key.length;
    if (known === undefined) this.readers.set(key, id);
    else if (typeof known !== "number") known.add(id);
    else if (known !== id) this.readers.set(key, new Set([known, id]));
    this.items += countOf(this.readers.get(key)) - before;
  }

  private clearReaders(): void {
    this.readers.clear();
    this.items = 0;
    this.nameBytes = 0;
  }

  /**
   * Invalidates the oldest tracked keys, so that the table can drop them. It runs between commands,
   * because a message sent before a read's reply would leave the value in the client's cache.
   */
  private forgetOldest(): void {
    for (const key of this.readers.keys()) {
      if (!this.isFull) return;
      this.invalidateReaders(key, null);
    }
  }

  private changed(keys: ReadonlySet<string> | null, by: Client | null): void {
    if (keys === null) {
      this.clearReaders();
      for (const client of this.clients) this.invalidate(client, null);
      return;
    }
    for (const key of keys) {
      if (this.readers.size > 0) this.invalidateReaders(key, by);
      if (this.prefixes.size === 0) continue;
      this.index ??= new PrefixIndex(this.prefixes.keys());
      for (const prefix of this.index.of(key)) {
        const found = this.prefixes.get(prefix);
        if (found === undefined) continue;
        const [first] = found.clients;
        deliverTo(this.server.engine, first, "tracking", () => found.changed.set(key, by));
      }
    }
    if (this.prefixes.size > 0) this.schedule();
  }

  private invalidateReaders(key: string, by: Client | null): void {
    const found = this.readers.get(key);
    if (found === undefined) return;
    this.readers.delete(key);
    this.items -= countOf(found);
    this.nameBytes -= key.length;
    for (const id of typeof found === "number" ? [found] : found) {
      const client = this.server.clients.get(id);
      const tracking = client?.session.tracking ?? null;
      if (client === undefined || tracking === null || tracking.mode === "broadcast") continue;
      // Other clients may change the key later, and this client may have cached the value that it
      // wrote.
      if (tracking.ignoresOwn && isSame(client, by)) this.addReader(key, id);
      else this.invalidate(client, [key]);
    }
  }

  /**
   * Announces the changes of this tick, with one message for each prefix. Hazard: the work is the
   * product of keys and clients. Beyond a limit, clients are therefore told to drop all keys.
   */
  private broadcast(): void {
    const { cluster, engine } = this.server;
    const skipped = new Set<ClientConnection>();
    let bytesLeft = this.broadcastBytesMax;
    for (const prefix of this.prefixes.values()) {
      const { changed } = prefix;
      if (changed.size === 0) continue;
      prefix.changed = new Map();
      const bytes = changed.keys().reduce((sum, key) => sum + key.length + keyOverheadBytes, 0);
      const announce = (client: ClientConnection): void => this.announce(client, changed);
      for (const client of prefix.clients) {
        // The leader notifies the other clients, because it runs their reads.
        if (cluster?.view.leads === false && !client.session.localReads) continue;
        bytesLeft -= bytes;
        if (bytesLeft < 0) skipped.add(client);
        else deliverTo(engine, client, "tracking", announce);
      }
    }
    for (const client of skipped) this.report(client, null);
  }

  private announce(client: ClientConnection, changed: Prefix["changed"]): void {
    const { tracking, user } = client.session;
    const keys = [...changed]
      .filter(([, by]) => tracking?.ignoresOwn !== true || !isSame(client, by))
      .map(([key]) => key)
      .filter((key) => user.unrestricted || user.allowsName(Buffer.from(key, "latin1")));
    if (keys.length > 0) this.invalidate(client, keys);
  }

  report(client: ClientConnection, keys: readonly string[] | null): void {
    if (client.session.tracking !== null) this.invalidate(client, keys);
  }

  /** @param keys - Null means all keys. */
  private invalidate(client: ClientConnection, keys: readonly string[] | null): void {
    deliverTo(this.server.engine, client, "tracking", () => this.send(client, keys));
  }

  private send(client: ClientConnection, keys: readonly string[] | null): void {
    if (client.relayed) {
      client.changed(keys);
      return;
    }
    const tracking = client.session.tracking as Tracking;
    const isRedirected = tracking.redirect !== 0;
    const target = isRedirected ? clientWithId(this.server, tracking.redirect) : client;
    if (target === undefined || (isRedirected && target.ending)) {
      tracking.isBroken = true;
      this.reportBrokenRedirect(client, tracking.redirect);
      return;
    }
    if (target.protocol === 2 && !(isRedirected && typeOf(target) === "pubsub")) return;
    target.reply.unmuted((out) => {
      out.push(target.protocol === 3 ? 2 : 3);
      out.bulkText(target.protocol === 3 ? "invalidate" : "message");
      if (target.protocol === 2) out.bulkText(invalidationChannel);
      if (keys === null) out.nil();
      else writeKeys(out, keys);
    });
    target.wake();
  }

  private reportBrokenRedirect(client: ClientConnection, redirect: number): void {
    if (client.protocol === 2) return;
    client.reply.unmuted((out) => {
      out.push(2);
      out.bulkText("tracking-redir-broken");
      out.integer(redirect);
    });
    client.wake();
  }
}

const isScript = ({ spec }: TableEntry): boolean => spec?.group === "scripting";

function countOf(readers: number | Set<number> | undefined): number {
  if (readers === undefined) return 0;
  return typeof readers === "number" ? 1 : readers.size;
}

function isSame(client: ClientConnection, by: Client | null): boolean {
  return (client as object) === by;
}

function writeKeys(out: Reply, keys: readonly string[]): void {
  out.array(keys.length);
  for (const key of keys) out.bulk(Buffer.from(key, "latin1"));
}
