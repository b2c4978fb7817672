/**
 * For tests: a Redis replica in memory, which keeps the bytes that a node sends to it.
 * @module
 */
import type { StrongroomError } from "../../base/errors.ts";
import type { TestNode } from "../../node/testing/harness.ts";
import { until } from "../../platform/testing/wait.ts";
import type {
  RedisReplicaLimits,
  RedisReplicaLink,
  RedisReplicaSink,
  RedisReplicas,
  RedisReplicasStatus,
  RedisSyncRequest,
} from "../../replica/api/redis-replicas-api.ts";

const defaultLimits: RedisReplicaLimits = {
  backlogBytes: 1 << 20,
  backlogTtlMs: 3_600_000,
  timeoutMs: 600_000,
  pingPeriodMs: 36_000_000,
  hardBytes: 256 << 20,
  softBytes: 0,
  softMs: 0,
};

const defaultRequest: RedisSyncRequest = {
  host: "192.0.2.7",
  port: 6379,
  acceptsEndMarker: false,
  valkeyMajor: 0,
  isSnapshotOnly: false,
  contents: "all",
  position: { id: "?", offset: -1 },
};

export const replicasOf = ({ node }: TestNode): RedisReplicasStatus =>
  node.status().redisReplicas as RedisReplicasStatus;

/** The data commands in a part of a replication stream. */
export function* commandsIn(text: string): Generator<string[]> {
  const header = /[*$](\d+)\r\n/y;
  const count = (): number => Number(header.exec(text)?.[1]);
  while (header.lastIndex < text.length) {
    const words = Array.from({ length: count() }, () => {
      const length = count();
      header.lastIndex += length + 2;
      return text.slice(header.lastIndex - length - 2, header.lastIndex - 2);
    });
    if (!/^(MULTI|EXEC|PING|REPLCONF)$/.test(words[0])) yield words;
  }
}

export class TestFollower implements RedisReplicaSink {
  receivedBytes = 0;
  /** Everything that the node has sent, one character per byte. */
  text = "";
  resync: "full" | "partial" | null = null;
  /** Undefined while the link is open. */
  error: StrongroomError | null | undefined;
  /** If true, the follower no longer reads. */
  isStalled = false;
  readonly link: RedisReplicaLink;
  private readonly node: TestNode;
  private readonly settings: RedisReplicaLimits;
  /** The position in `text` up to which `commands` has read. */
  private at = 0;

  constructor(
    node: TestNode,
    request: Partial<RedisSyncRequest> = {},
    limits: Partial<RedisReplicaLimits> = {},
  ) {
    this.node = node;
    this.settings = { ...defaultLimits, ...limits };
    const service = node.node.engine.redisReplicas as RedisReplicas;
    this.link = service.open({ ...defaultRequest, ...request }, this);
  }

  limits(): RedisReplicaLimits {
    return this.settings;
  }

  started(resync: "full" | "partial"): void {
    this.resync = resync;
  }

  write(bytes: Buffer): void {
    this.text += bytes.toString("latin1");
  }

  ready(): Promise<void> {
    return new Promise((resolve) => this.isStalled || setImmediate(resolve));
  }

  ended(error: StrongroomError | null): void {
    this.error = error;
  }

  private get header() {
    const match = /^\n*\+(?:FULLRESYNC (\w+) (\d+)\r\n\$(\d+)|CONTINUE \w+)\r\n/.exec(this.text);
    if (match === null) return null;
    const [whole, id, offset, length = 0] = match;
    return { id, offset: Number(offset), start: whole.length, end: whole.length + Number(length) };
  }

  get snapshot(): string {
    return this.text.slice(this.header?.start, this.header?.end);
  }

  /** After a full resynchronization, the arguments of the next PSYNC. */
  get position(): { id: string; offset: number } {
    const { id = "", offset = 0, end = 0 } = this.header ?? {};
    return { id, offset: offset + this.text.length - end + 1 };
  }

  /** Resolves when the snapshot is complete. @throws the error with which the link has ended. */
  async online(): Promise<this> {
    await until(() => this.error != null || this.text.length >= (this.header?.end ?? Infinity));
    if (this.error != null) throw this.error;
    this.at = this.header?.end ?? 0;
    return this;
  }

  /** Resolves with the error with which the link ends. */
  async failure(): Promise<StrongroomError | null | undefined> {
    await until(() => this.error !== undefined);
    return this.error;
  }

  /** Returns the commands since the last call, without MULTI, EXEC, SELECT 0 and heartbeats. */
  async commands(): Promise<string[]> {
    const sent = replicasOf(this.node).backlog?.end ?? 0;
    const isDone = (): boolean =>
      this.resync === "full" ? this.position.offset > sent : this.text.includes("EXEC", this.at);
    await until(() => this.error !== undefined || isDone());
    const commands: string[] = [];
    while (this.at < this.text.length) {
      const words = Array.from({ length: this.number() }, () => {
        const length = this.number();
        this.at += length + 2;
        return this.text.slice(this.at - length - 2, this.at - 2);
      });
      commands.push(words.join(" "));
    }
    return commands.filter((one) => !/^(MULTI|EXEC|SELECT 0|PING|REPLCONF .*)$/.test(one));
  }

  private number(): number {
    const start = this.at + 1;
    this.at = this.text.indexOf("\r\n", start) + 2;
    return Number(this.text.slice(start, this.at - 2));
  }
}
