/**
 * Limits the total memory that clients hold between commands: incomplete and waiting commands,
 * transactions, watches, subscriptions, prefixes and TLS buffers. Hazard: each of these has a
 * per-client limit, but many connections can still make the kernel kill the process. The largest
 * clients are therefore disconnected, as with `maxmemory-clients` in Redis.
 * @module
 */
import { makeRoom, noteGarbage } from "../../base/garbage.ts";
import { OverBudget } from "../../state/keyspace/budget.ts";

/** The part of a connection that `ClientEviction` needs. */
export interface Evictable {
  /** The connection's memory use at the last `update`, which maintains this field. */
  countedBytes: number;
  /** False until the client has authenticated, if authentication is required. */
  readonly isAuthenticated: boolean;
  /** Closes the connection, which then reports a size of 0. */
  disconnect(reason: string): void;
}

/** The memory overhead of one watched key, subscription or prefix, excluding its name. */
export const nameOverheadBytes = 400;

/** Clients may use this fraction of the memory, but at least `totalBytesMin`. */
const totalShare = 1 / 4;
const totalBytesMin = 2 ** 31;
/** On a small node, they may use the size of the longest command plus a quarter. */
const commandFactor = 5 / 4;
/**
 * Clients are evicted down to this fraction of the limit, because finding the largest ones is slow.
 */
const targetShare = 15 / 16;
/** After this much growth, garbage is collected if memory is low. */
const stepBytes = 4 << 20;
/** Above this fraction of the limit, growth is also counted as garbage. */
const crowdedShare = 1 / 2;

const reason =
  "clients are using too much memory in total, and this one is using the most; see " +
  "docs/operations/sizing.md#the-size-of-a-request";

/** Unauthenticated clients are evicted first, so that they cannot crowd out other clients. */
function evictionOrder(one: Evictable, other: Evictable): number {
  if (one.isAuthenticated !== other.isAuthenticated) return one.isAuthenticated ? 1 : -1;
  return other.countedBytes - one.countedBytes;
}

export class ClientEviction {
  /** Tests may override this value. */
  bytesMax: number;
  /** The memory used by all clients. */
  bytes = 0;
  /** Sockets in a TLS handshake, which are not yet among the clients. */
  readonly handshakes = new Set<Evictable>();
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

  /** Records a client's memory use. If it has grown, this client or others may be disconnected. */
  update(client: Evictable, bytes: number): void {
    const grown = bytes - client.countedBytes;
    if (grown === 0) return;
    client.countedBytes = bytes;
    this.bytes += grown;
    if (grown < 0) return;
    if (this.bytes > this.bytesMax) this.evict();
    this.grownBytes += grown;
    if (this.grownBytes < stepBytes) return;
    // Growing arrays and tables leave their smaller versions behind as garbage.
    if (this.bytes > this.bytesMax * crowdedShare) noteGarbage(this.grownBytes);
    this.grownBytes = 0;
    makeRoom(stepBytes);
  }

  /**
   * Call before a command allocates memory that an eviction could not free in time.
   * @throws OverBudget if the amount is large and the other clients leave no space for it.
   */
  requireRoom(bytes: number): void {
    const isLarge = bytes > this.bytesMax * (1 - targetShare);
    if (isLarge && this.bytes + bytes > this.bytesMax) throw new OverBudget("REQUEST_TOO_LARGE");
  }

  private evict(): void {
    const all = [...this.clients.values()]
      .map(({ memory }) => memory)
      .concat([...this.handshakes])
      .filter(({ countedBytes }) => countedBytes > 0);
    for (const client of all.sort(evictionOrder)) {
      if (this.bytes <= this.bytesMax * targetShare) break;
      this.stats.evictedClients++;
      client.disconnect(reason);
    }
  }
}
