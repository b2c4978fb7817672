/**
 * Limits the memory that all clients together keep between commands: incomplete and waiting
 * commands, transactions, watches, subscriptions and prefixes. Hazard: each of these has a limit
 * per client, but many connections can still make the kernel end the process. So the largest
 * clients are disconnected, as with `maxmemory-clients` in Redis.
 * @module
 */
import { makeRoom, noteGarbage } from "../../base/garbage.ts";
import { OverBudget } from "../../state/keyspace/budget.ts";

/** A connection, as far as `ClientEviction` needs it. */
export interface Evictable {
  /** Its memory at the last `update`, which also sets this field. */
  countedBytes: number;
  /** False until it has sent a password that it needs. */
  readonly isAuthenticated: boolean;
  /** Closes the connection, which then reports a size of 0. */
  disconnect(reason: string): void;
}

/** Memory of the objects for one watched key, subscription or prefix, besides its name. */
export const nameOverheadBytes = 400;

/** The clients may take this part of the memory, but at least `totalBytesMin`. */
const totalShare = 1 / 4;
const totalBytesMin = 2 ** 31;
/** On a small node, they may take the longest command and a quarter more. */
const commandFactor = 5 / 4;
/** Clients are evicted down to this part of the limit, because finding the largest ones is slow. */
const targetShare = 15 / 16;
/** After so much growth, garbage is collected if the memory is short. */
const stepBytes = 4 << 20;
/** Above this part of the limit, growth also counts as garbage. */
const crowdedShare = 1 / 2;

const reason = "all clients together hold too much memory, and this one holds the most";

/** Clients without a password go first, so that they cannot push others out. */
function evictionOrder(one: Evictable, other: Evictable): number {
  if (one.isAuthenticated !== other.isAuthenticated) return one.isAuthenticated ? 1 : -1;
  return other.countedBytes - one.countedBytes;
}

export class ClientEviction {
  /** Tests may change it. */
  bytesMax: number;
  /** Memory of all clients. */
  bytes = 0;
  private grownBytes = 0;
  private readonly clients: ReadonlyMap<number, { readonly memory: Evictable }>;
  private readonly stats: { evictedClients: number };

  constructor(
    clients: ReadonlyMap<number, { readonly memory: Evictable }>,
    stats: { evictedClients: number },
    memoryBytes: number,
    commandBytesMax: number,
  ) {
    this.clients = clients;
    this.stats = stats;
    const usualBytes = Math.max(totalBytesMin, memoryBytes * totalShare);
    this.bytesMax = Math.min(usualBytes, commandBytesMax * commandFactor);
  }

  /** Notes the memory of a client. If it has grown, this client or others may be disconnected. */
  update(client: Evictable, bytes: number): void {
    const grown = bytes - client.countedBytes;
    if (grown === 0) return;
    client.countedBytes = bytes;
    this.bytes += grown;
    if (grown < 0) return;
    if (this.bytes > this.bytesMax) this.evict();
    this.grownBytes += grown;
    if (this.grownBytes < stepBytes) return;
    // Arrays and tables leave their smaller versions behind.
    if (this.bytes > this.bytesMax * crowdedShare) noteGarbage(this.grownBytes);
    this.grownBytes = 0;
    makeRoom(stepBytes);
  }

  /**
   * Call it before a command allocates memory that an eviction could not free in time.
   * @throws OverBudget if that is much, and the other clients leave no room for it.
   */
  requireRoom(bytes: number): void {
    const isLarge = bytes > this.bytesMax * (1 - targetShare);
    if (isLarge && this.bytes + bytes > this.bytesMax) throw new OverBudget("REQUEST_TOO_LARGE");
  }

  private evict(): void {
    const all = [...this.clients.values()]
      .map(({ memory }) => memory)
      .filter(({ countedBytes }) => countedBytes > 0);
    for (const client of all.sort(evictionOrder)) {
      if (this.bytes <= this.bytesMax * targetShare) break;
      this.stats.evictedClients++;
      client.disconnect(reason);
    }
  }
}
