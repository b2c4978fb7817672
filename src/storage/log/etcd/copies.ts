/**
 * Reads one entry from each member of etcd. A member answers even a linearizable read from its own
 * database file, whose values have no checksums. Hazard: one flipped bit there would halt every
 * node that reads from this member, although the others have the entry intact.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../../base/errors.ts";
import type { Clock, Scheduler } from "../../../base/ports.ts";
import { GrpcError } from "../../../platform/net/grpc.ts";
import type { EntryCopy } from "../log.ts";
import { EtcdChannel, type EtcdServers } from "./client/channel.ts";
import { GrowingTimeout } from "./client/timeouts.ts";
import { decodeValue } from "./format/entry-value.ts";
import type { GroupKeys } from "./format/keys.ts";
import type { EtcdLogLimits } from "./format/limits.ts";
import { readParts, type Transact } from "./format/parts.ts";

interface CopiesDeps {
  readonly servers: EtcdServers;
  readonly keys: GroupKeys;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly closed: () => boolean;
  readonly limits: Pick<EtcdLogLimits, "entryBytesMax">;
}

const firstTimeoutMs = 3000;
const retryMs = 200;
/** The size of the largest value, for which the timeout allows. */
const valueBytes = 1 << 20;

/**
 * Returns the entry that a value holds or refers to, or null if its parts have been deleted.
 * @throws FORMAT_*, FILE_FRAME_DAMAGED, and the errors of `transact`.
 */
export async function entryIn(
  { keys, limits }: Pick<CopiesDeps, "keys" | "limits">,
  transact: Transact,
  index: number,
  value: Buffer,
): Promise<Buffer | null> {
  const content = decodeValue(value);
  if (Buffer.isBuffer(content)) return content;
  if (content.bytes > limits.entryBytesMax)
    throw new StrongroomError("FORMAT_RANGE", `an entry of ${content.bytes} bytes`);
  return readParts(transact, keys, index, content);
}

export class EntryCopies {
  private readonly deps: CopiesDeps;
  /** They are kept, because a node with a different history asks again and again. */
  private readonly channels = new Map<string, EtcdChannel>();

  constructor(deps: CopiesDeps) {
    this.deps = deps;
  }

  /** See `ReplicatedLog.copiesOf`. */
  async *of(index: number, waitMs: number): AsyncGenerator<EntryCopy> {
    const { servers, clock, scheduler, closed } = this.deps;
    const left = new Set(servers.endpoints);
    const timeout = new GrowingTimeout(firstTimeoutMs);
    let endMs = waitMs === 0 ? 0 : Number.POSITIVE_INFINITY;
    for (;;) {
      for (const server of [...left]) {
        // Without any copy, the caller would conclude that none differs.
        if (closed()) throw new StrongroomError("LOG_CLOSED");
        const entry = await this.read(server, index, timeout);
        if (entry instanceof GrpcError) continue;
        if (entry === null) throw new StrongroomError("LOG_TRUNCATED", `entry ${index}`);
        left.delete(server);
        endMs = Math.min(endMs, clock.monotonicMs() + waitMs);
        yield { server, entry };
      }
      if (left.size === 0 || clock.monotonicMs() >= endMs) return;
      await scheduler.delay(retryMs);
    }
  }

  /** @returns null if the entry was deleted, or an error if the member has not answered. */
  private async read(server: string, index: number, timeout: GrowingTimeout) {
    const { servers, keys } = this.deps;
    const channel =
      this.channels.get(server) ?? new EtcdChannel({ ...servers, endpoints: [server] });
    this.channels.set(server, channel);
    const transact: Transact = (read) => channel.transact(read, timeout.msFor(valueBytes));
    try {
      const { ranges } = await transact({ success: [{ kind: "get", key: keys.entry(index) }] });
      const found = ranges[0].found.at(0);
      return found === undefined ? null : await entryIn(this.deps, transact, index, found.value);
    } catch (error) {
      // Like `follow`, this turns a malformed value into an entry that cannot be applied.
      if (isStrongroomError(error)) return Buffer.alloc(0);
      if (!(error instanceof GrpcError)) throw error;
      timeout.failed(error);
      return error;
    }
  }

  close(): void {
    for (const channel of this.channels.values()) channel.close();
  }
}
