/**
 * Parameters that protect data or change results. In a cluster, CONFIG SET changes them for the
 * whole group, and they survive restarts. Otherwise a client could bypass them on another node.
 * @module
 */
import { countFollowers } from "../cluster-api.ts";
import type { ServerContext, SettingChange } from "../context.ts";
import { canonical } from "./parameters.ts";

/** It is stored with the slots instead of the users, because migrations depend on it. */
export const identityName = "cluster-enabled";

const groupNames = new Set([
  identityName,
  "acl-pubsub-default",
  "busy-reply-threshold",
  "lfu-decay-time",
  "lfu-log-factor",
  "work-budget",
  "maxmemory",
  "maxmemory-policy",
  "maxmemory-samples",
  "min-replicas-max-lag",
  "min-replicas-to-write",
  "notify-keyspace-events",
  "protected-mode",
  "proto-max-bulk-len",
  "search-default-dialect",
  "search-timeout",
  "search-timeout-max",
]);

/** A follower that is not applying the log fetches the change within this time. */
const followersMsMax = 1000;

/**
 * A single node also stores its password, because a restart would otherwise restore the previous
 * one.
 * @param name - In lower case.
 */
export function isOfGroup({ cluster }: Pick<ServerContext, "cluster">, name: string): boolean {
  return name === "requirepass" || (cluster !== null && groupNames.has(canonical(name)));
}

/**
 * Stores validated values for the group, in one write.
 * @throws CommandError if the node does not accept writes.
 */
export function setForGroup(server: ServerContext, all: readonly SettingChange[]): Promise<void> {
  const values = new Map(all.map(({ name, value }) => [canonical(name), value]));
  const password = values.get("requirepass");
  values.delete("requirepass");
  const identity = values.get(identityName)?.toLowerCase();
  if (identity !== undefined) return server.engine.identity.set(identity === "yes");
  return server.users.configure(values, password);
}

/** Applies the values that are stored for the group. They take precedence over startup options. */
export function applyGroupSettings({ users, settings, cluster }: ServerContext): void {
  if (cluster !== null) for (const [name, value] of users.configured) settings.set(name, value);
}

/** Waits briefly until the followers also enforce a change to users or parameters. */
export async function awaitFollowers({ cluster, engine }: ServerContext): Promise<void> {
  const count = countFollowers(cluster);
  if (count > 0) await cluster?.applied(engine.appliedIndex, count, followersMsMax, () => false);
}
