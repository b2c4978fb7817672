/**
 * The production profile of the lockstep benchmark: the features that a real deployment has turned
 * on, and that an optimized path could exclude. Clients speak RESP3 as an ACL user who is limited
 * to a key pattern, a worker is blocked on another key, and the server counts accesses for
 * `allkeys-lfu`. Strongroom also writes a continuous backup, for which Valkey has no counterpart.
 * @module
 */
import { Redis } from "ioredis";
import { login, loginRules } from "./deployment.ts";

/** The first command of each client. */
export const productionGreeting = ["HELLO", "3", "AUTH", login.username, login.password];

/** Configures a running server. @returns a function that disconnects the blocked worker. */
export async function enterProduction(port: number): Promise<() => void> {
  const client = new Redis({ host: "127.0.0.1", port });
  await client.call("ACL", "SETUSER", login.username, ...loginRules);
  await client.call("CONFIG", "SET", "maxmemory", "4gb", "maxmemory-policy", "allkeys-lfu");
  // No job ever arrives, so the call ends with the connection.
  client.blpop("app:jobs", 0).catch(() => {});
  return () => client.disconnect();
}
