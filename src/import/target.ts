/**
 * The node or cluster that receives an import. Data flows from each source to each group over a
 * separate route, which has its own connection and its own progress record.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { hasFeature } from "../base/feature-level.ts";
import { type RetryPolicy, retry } from "../base/retry.ts";
import { slotCount } from "../base/slots.ts";
import { keepAliveTime } from "../platform/process/scheduler.ts";
import { ReplyError } from "../resp/values.ts";
import { importClientName, ownedName } from "../state/commands/import-record.ts";
import { databasesMax } from "../state/keyspace/encoding-limits.ts";
import { RedisClient, replyText, sideError } from "./client.ts";
import { recordKey } from "./record.ts";
import { checkStop, type ImportRequest, type Report } from "./report.ts";
import { clusterShards, locate, type Shard, wholeShard, withClient } from "./shards.ts";

/** The target may be unreachable for this long, for example during a restart or a failover. */
export const retryDeadlineMs = 300_000;
const retryMs = 1000;
/** After an attempt that has lasted this long, a failure counts as a new outage. */
const steadyMs = 30_000;

export interface Route {
  readonly group: Shard;
  /** The slots of its source, if other sources also write to the target. */
  readonly source: Pick<Shard, "slots">;
  /** The key of its progress record. */
  readonly recordKey: string;
  /** The maximum number of databases in the group. */
  readonly databaseCount: number;
  /** True if keys that the target cannot store are skipped. */
  readonly skips: boolean;
}

/** Ensures that the target has a database. Leaves database 0 selected. */
export async function requireDatabase(target: RedisClient, database: number): Promise<void> {
  const selects = [String(database), "0"].map((number) => ["SELECT", number]);
  if (!((await target.exchange(selects))[0] instanceof ReplyError)) return;
  // Another route may have raised the number even further in the meantime.
  const raise = ["CONFIG", "SET", "databases", String(database + 1)];
  const [raised, selected] = await target.exchange([raise, ...selects]);
  if (!(selected instanceof ReplyError)) return;
  const cause = replyText(raised instanceof ReplyError ? raised : selected);
  throw sideError("target", `it needs ${database + 1} databases: ${cause}`);
}

/** The number of keys in each non-empty database. */
export async function keyCounts(target: RedisClient): Promise<Map<number, number>> {
  return keyCountsIn(String(await target.call("INFO", "keyspace")));
}

/** The same from the text of `INFO keyspace`. */
export function keyCountsIn(info: string): Map<number, number> {
  const rows = [...info.matchAll(/^db(\d+):keys=(\d+)/gm)];
  return new Map(rows.map(([, database, keys]) => [Number(database), Number(keys)]));
}

type Abilities = Pick<Target, "valueBytesMax" | "storesSeries">;

function abilitiesOf({ endpoint }: Shard): Promise<Abilities> {
  return withClient(RedisClient.open(endpoint, "target"), async (client) => {
    const info = String(await client.call("INFO", "server", "memory"));
    // Versions that lack this field also lack time series.
    const level = Number(/^strongroom_feature_level:(\d+)/m.exec(info)?.[1] ?? 1);
    return {
      valueBytesMax: Number(/^value_bytes_max:(\d+)/m.exec(info)?.[1] ?? Infinity),
      storesSeries: hasFeature(level, "time-series"),
    };
  });
}

export class Target {
  readonly groups: readonly Shard[];
  readonly databaseCount: number;
  /** The longest argument that the target accepts. It closes the connection after a longer one. */
  readonly valueBytesMax: number;
  /** False below the feature level of time series. */
  readonly storesSeries: boolean;
  readonly hasSeveralGroups: boolean;
  private readonly skips: boolean;

  private constructor(groups: readonly Shard[], skips: boolean, abilities: readonly Abilities[]) {
    this.valueBytesMax = Math.min(...abilities.map(({ valueBytesMax }) => valueBytesMax));
    this.storesSeries = abilities.every(({ storesSeries }) => storesSeries);
    this.hasSeveralGroups = groups[0].slots !== null;
    this.skips = skips;
    this.groups = groups;
    this.databaseCount = this.hasSeveralGroups ? 1 : databasesMax;
  }

  /** @throws IMPORT_TARGET_FOREIGN; IMPORT_TARGET_FAILED, as do all methods. */
  static async open({ target: endpoint, skips }: ImportRequest): Promise<Target> {
    const groups = await withClient(RedisClient.open(endpoint, "target"), async (client) => {
      // With the wrong port, --flush would empty the source server itself.
      if (!/^redis_build_id:strongroom/m.test(String(await client.call("INFO", "server"))))
        throw new StrongroomError("IMPORT_TARGET_FOREIGN", `${endpoint.host}:${endpoint.port}`);
      const [reply] = await client.exchange([["SELECT", "1"]]);
      const isDivided = reply instanceof ReplyError && reply.message.includes("cluster mode");
      if (!isDivided) return [wholeShard(endpoint)];
      const shards = await clusterShards(client, endpoint);
      const served = shards.flatMap(({ slots }) => [...(slots ?? [])]).filter(Boolean).length;
      if (served < slotCount) throw sideError("target", "some hash slots have no leader");
      return shards;
    });
    return new Target(groups, skips, await Promise.all(groups.map(abilitiesOf)));
  }

  /** Connects to the current leader of a group. */
  async connect(group: Shard): Promise<RedisClient> {
    const client = await RedisClient.open(await locate(group, "target"), "target");
    // Unlike CLIENT SETNAME, this needs no permission.
    await client.send("HELLO", "2", "SETNAME", importClientName);
    // A transaction contains changes to many slots, as well as the record.
    if (group.slots !== null) await client.send("CLIENT", "CAPA", "cross-slot");
    return client;
  }

  /** Runs `work` for all groups concurrently. */
  each<Result>(work: (client: RedisClient, group: Shard) => Promise<Result>): Promise<Result[]> {
    return Promise.all(
      this.groups.map((group) => withClient(this.connect(group), (client) => work(client, group))),
    );
  }

  /**
   * Runs `work` with a connection to a group's leader, and retries if that connection is lost.
   * @param work - Must be safe to repeat after an interruption at any point.
   */
  async resuming(
    group: Shard,
    report: Report,
    work: (client: RedisClient, isRepeated: boolean) => Promise<unknown>,
  ): Promise<void> {
    const { clock } = keepAliveTime;
    let client: RedisClient | undefined;
    let isRepeated = false;
    const policy: RetryPolicy = {
      backoff: retryMs,
      retryIf: (error, { failingMs }) =>
        isStrongroomError(error, "IMPORT_TARGET_FAILED") &&
        client?.isLost !== false &&
        failingMs <= retryDeadlineMs,
      onRetry: (error, { count }) => {
        client?.close();
        client = undefined;
        isRepeated = true;
        if (count === 1)
          report.note(`${error.message}: trying again for ${retryDeadlineMs / 60_000} minutes`);
      },
    };
    await retry(keepAliveTime, policy, async (progressed) => {
      if (isRepeated) checkStop(report);
      const beganMs = clock.monotonicMs();
      client = await this.connect(group);
      await work(client, isRepeated).finally(() => {
        if (clock.monotonicMs() - beganMs > steadyMs) progressed();
      });
    }).finally(() => client?.close());
  }

  /** Like `resuming`, but for all groups concurrently. */
  async resumingEach(
    report: Report,
    work: (client: RedisClient, group: Shard) => Promise<unknown>,
  ): Promise<void> {
    const run = (group: Shard) => this.resuming(group, report, (client) => work(client, group));
    await together(this.groups.map(run), () => {});
  }

  /** Creates one route per group. @param nth - The index of the source among all sources. */
  lanesOf(source: Route["source"], nth = 0): Route[] {
    const name = nth === 0 ? recordKey : `${recordKey}:${nth}`;
    return this.groups.map((group) => {
      return {
        group,
        source,
        recordKey: ownedName(name, group.slots),
        databaseCount: this.databaseCount,
        skips: this.skips,
      };
    });
  }

  async deleteRecords(routes: readonly Route[], report: Report): Promise<void> {
    await this.resumingEach(report, async (client, group) => {
      for (const route of routes)
        if (route.group === group) await client.call("DEL", route.recordKey);
    });
  }
}

/**
 * Runs all tasks concurrently. After the first failure it calls `stop`, and throws that error once
 * all tasks have finished.
 */
export async function together(
  tasks: readonly Promise<unknown>[],
  stop: () => void,
): Promise<void> {
  const errors: unknown[] = [];
  const failed = (error: unknown): void => {
    errors.push(error);
    stop();
  };
  await Promise.all(tasks.map((task) => task.catch(failed)));
  if (errors.length > 0) throw errors[0];
}

export const takenOver = (): StrongroomError => new StrongroomError("IMPORT_TAKEN_OVER");
