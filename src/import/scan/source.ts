/**
 * A connection that reads a source with the commands of ordinary clients. Hosted services hide
 * different commands, so each question has a fallback.
 * @module
 */
import type { Word } from "../../resp/requests.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import { type Endpoint, RedisClient, replyText, sideError } from "../client.ts";
import { owns, type Shard } from "../shards.ts";
import { keyCountsIn } from "../target.ts";
import { isCanary } from "./canary.ts";

const pageKeys = 2000;
const databasesMax = 256;

/** True if the server lacks the command, or the user may not run it. */
export const isUnavailable = (reply: Value | undefined): boolean =>
  reply instanceof ReplyError && (reply.code === "ERR" || reply.code === "NOPERM");

/** The value after a name in a reply that alternates names and values. */
export function fieldOf(reply: Value | undefined, name: string): Value | undefined {
  const items = Array.isArray(reply) ? reply : [];
  const at = items.findIndex((item, n) => n % 2 === 0 && String(item) === name);
  return at < 0 ? undefined : items[at + 1];
}

/** True for Redis 8.12, which added SEXPIRE, and later versions. @param info - `INFO server`. */
function expiresMembers(info: string): boolean {
  const [, major = 0, minor = 0] = /^redis_version:(\d+)\.(\d+)/m.exec(info)?.map(Number) ?? [];
  return major > 8 || (major === 8 && minor >= 12);
}

/** The keys of the selected database. A key may occur twice. @throws the client's errors. */
export async function* scanKeys(client: RedisClient): AsyncGenerator<Buffer[]> {
  let cursor = "0";
  do {
    const page = await client.call("SCAN", cursor, "COUNT", `${pageKeys}`);
    const [next, keys] = page as [Buffer, Buffer[]];
    yield keys;
    cursor = String(next);
  } while (cursor !== "0");
}

export class ScanSource {
  readonly client: RedisClient;
  /** The database that the connection has selected. */
  selected = 0;
  private readonly hidden = new Set<string>();
  private hasFieldExpiries: Promise<boolean> | undefined;
  private mayHaveMemberExpiries: Promise<boolean> | undefined;

  private constructor(client: RedisClient) {
    this.client = client;
  }

  /** @throws IMPORT_SOURCE_FAILED, as do all methods. */
  static async open(endpoint: Endpoint): Promise<ScanSource> {
    const client = await RedisClient.open(endpoint, "source");
    client.keepAlive();
    return new ScanSource(client);
  }

  /** A server with a single database may lack SELECT. */
  async select(database: number): Promise<void> {
    if (database !== this.selected) await this.client.call("SELECT", `${database}`);
    this.selected = database;
  }

  /** True if the server has a database with this number. */
  async hasDatabase(database: number): Promise<boolean> {
    const [reply] = await this.client.exchange([["SELECT", `${database}`]]);
    if (reply instanceof ReplyError) return false;
    this.selected = database;
    return true;
  }

  /** Database 0 and all others that have keys. */
  async databases(): Promise<number[]> {
    const info = await this.info("keyspace");
    if (/^# Keyspace/im.test(info)) return [...new Set([0, ...keyCountsIn(info).keys()])];
    const found = [0];
    for (
      let database = 1;
      database < databasesMax && (await this.hasDatabase(database));
      database++
    )
      if ((await this.client.call("DBSIZE")) !== 0) found.push(database);
    return found;
  }

  /** A section of INFO. Empty if the server does not provide it. */
  async info(section: string): Promise<string> {
    const [reply] = await this.client.exchange([["INFO", section]]);
    return isUnavailable(reply) ? "" : String(this.checked("INFO", reply));
  }

  /**
   * Sends commands with the same name as one pipeline.
   * @returns null if the server does not provide the command. It is then not tried again.
   */
  async optional(commands: readonly Word[][]): Promise<Value[] | null> {
    if (commands.length === 0) return [];
    const name = String(commands[0][0]);
    if (this.hidden.has(name)) return null;
    const replies = await this.client.exchange(commands);
    if (!replies.every(isUnavailable)) return replies;
    this.hidden.add(name);
    return null;
  }

  /** Returns the reply, or throws if it is an error. */
  checked(command: Word, reply: Value): Value {
    if (reply instanceof ReplyError) throw sideError("source", `${command}: ${replyText(reply)}`);
    return reply;
  }

  /** The reply to HPEXPIRETIME. It is empty if no field on the server has an expiry. */
  async fieldExpiries(key: Buffer, fields: readonly Buffer[]): Promise<Value> {
    const replies = await this.optional([
      ["HPEXPIRETIME", key, "FIELDS", `${fields.length}`, ...fields],
    ]);
    if (replies !== null) return replies[0];
    this.hasFieldExpiries ??= this.hasElementExpiries();
    if (!(await this.hasFieldExpiries)) return [];
    throw sideError("source", "it has hash fields with an expiry, but refuses HPEXPIRETIME");
  }

  /** The reply to SPEXPIRETIME. It is empty if no member of a set on the server has an expiry. */
  async memberExpiries(key: Buffer, members: readonly Buffer[]): Promise<Value> {
    const replies = await this.optional([
      ["SPEXPIRETIME", key, "MEMBERS", `${members.length}`, ...members],
    ]);
    if (replies !== null) return replies[0];
    this.mayHaveMemberExpiries ??= this.info("server").then(
      (info) => expiresMembers(info) && this.hasElementExpiries(),
    );
    if (!(await this.mayHaveMemberExpiries)) return [];
    throw sideError("source", "it may have set members with an expiry, but refuses SPEXPIRETIME");
  }

  private async hasElementExpiries(): Promise<boolean> {
    return /(subexpiry|volatile_items)=[1-9]/.test(await this.info("keyspace"));
  }

  /** The source code of all function libraries. Null if it has some but does not show them. */
  async libraries(): Promise<Buffer[] | null> {
    const [reply] = (await this.optional([["FUNCTION", "LIST", "WITHCODE"]])) ?? [];
    if (reply === undefined)
      return /^number_of_libraries:[1-9]/m.test(await this.info("memory")) ? null : [];
    const rows = this.checked("FUNCTION", reply) as Value[];
    return rows.map((row) => fieldOf(row, "library_code") as Buffer);
  }
}

/** The keys of a master that an import takes, a page at a time. */
export async function* keyPagesOf(source: ScanSource, master: Shard) {
  for (const database of await source.databases()) {
    await source.select(database);
    for await (const page of scanKeys(source.client)) {
      yield { database, keys: page.filter((key) => owns(master, key) && !isCanary(key)) };
      await source.select(database);
    }
  }
}
