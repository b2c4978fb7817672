/**
 * Empties one group of the target. Hazard: the decision may be minutes old, or its process may have
 * been suspended, while another import has finished and applications use its keys. The flush
 * therefore watches the progress records from before the decision, like every other write.
 * @module
 */
import { ReplyError } from "../resp/values.ts";
import { type RedisClient, replyText, sideError } from "./client.ts";
import { parseRecord } from "./record.ts";
import type { Shard } from "./shards.ts";
import { type Route, takenOver } from "./target.ts";

type Owners = readonly (string | null)[];

async function watchOwners(client: RedisClient, keys: readonly string[]): Promise<Owners> {
  const [, values] = await client.callAll([
    ["WATCH", ...keys],
    ["MGET", ...keys],
  ]);
  return (values as unknown[]).map((value) => parseRecord(value)?.owner ?? null);
}

export class FencedFlush {
  /** The process that owned each of the group's records at the beginning, or null. */
  readonly owners: Owners;
  private readonly client: RedisClient;
  private readonly keys: readonly string[];

  private constructor(client: RedisClient, keys: readonly string[], owners: Owners) {
    this.client = client;
    this.keys = keys;
    this.owners = owners;
  }

  static async begin(client: RedisClient, routes: readonly Route[], group: Shard) {
    const keys = routes.filter((route) => route.group === group).map(({ recordKey }) => recordKey);
    return new FencedFlush(client, keys, await watchOwners(client, keys));
  }

  /**
   * An import that was already running at the beginning may go on writing until the flush ends it.
   * @throws IMPORT_TAKEN_OVER if any import has begun, resumed or finished since then.
   */
  async run(commands: readonly (readonly string[])[]): Promise<void> {
    const { client, keys, owners } = this;
    for (;;) {
      const replies = (await client.callAll([["MULTI"], ...commands, ["EXEC"]])).at(-1);
      if (Array.isArray(replies)) {
        const failure = replies.find((reply) => reply instanceof ReplyError);
        if (failure !== undefined) throw sideError("target", `the flush: ${replyText(failure)}`);
        return;
      }
      const isSame = (await watchOwners(client, keys)).every((owner, n) => owner === owners[n]);
      if (!isSame || owners.every((owner) => owner === null)) throw takenOver();
    }
  }
}
