/**
 * The production profile: the features that a real deployment has turned on, and that an optimised
 * path could exclude. Clients speak RESP3 as an ACL user who is limited to a key pattern, a worker
 * is blocked on another key, and the server counts accesses for `allkeys-lfu`. Strongroom also
 * writes a continuous backup, for which Valkey has no counterpart.
 * @module
 */
import { Redis } from "ioredis";
import { keyPrefix } from "./common-loads.ts";

const user = "app";
const password = "benchmark";

/** The options of valkey-benchmark for this profile. */
export const productionClient = ["-3", "--user", user, "-a", password];

/** Configures a running server. @returns a function that disconnects the blocked worker. */
export async function enterProduction(port: number): Promise<() => void> {
  const client = new Redis({ host: "127.0.0.1", port });
  const rules = ["on", `>${password}`, `~${keyPrefix}*`, "+@all", "-@dangerous"];
  await client.call("ACL", "SETUSER", user, ...rules);
  await client.call("CONFIG", "SET", "maxmemory", "4gb", "maxmemory-policy", "allkeys-lfu");
  // No job ever arrives, so the call ends with the connection.
  client.blpop(`${keyPrefix}jobs`, 0).catch(() => {});
  return () => client.disconnect();
}
