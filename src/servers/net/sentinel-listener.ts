/**
 * Opens the sentinel port. Hazard: many clients cannot send a password to a sentinel, so this port
 * may be open to people who have no access to the data. Their requests and replies therefore have
 * small limits. See docs/design/clients.md#the-sentinel-port.
 * @module
 */
import type { RedisServer } from "../redis/server/server.ts";
import { type Listening, type ListenOptions, serveRedis } from "./listen.ts";

const argumentsMax = 100;
const requestBytesMax = 64 * 1024;
const outputLimits = "normal 1mb 0 0 pubsub 1mb 0 0";

type Options = Omit<ListenOptions, "engine" | "cluster" | "commands" | "configure" | "dataServer">;

/** @throws StrongroomError SERVER_LISTEN_FAILED, SERVER_TLS_INVALID. */
export function serveSentinel(dataServer: RedisServer, options: Options): Promise<Listening> {
  const { engine, cluster, masterNames } = dataServer;
  const configure = (sentinel: RedisServer): void => {
    sentinel.masterNames.configured = masterNames.configured;
    sentinel.masterNames.announced = masterNames.announced;
    sentinel.limits.argumentsMax = argumentsMax;
    sentinel.limits.bulkBytesMax = requestBytesMax;
    sentinel.limits.queryBytesMax = requestBytesMax;
    sentinel.outputLimits.set(outputLimits);
  };
  return serveRedis({ ...options, engine, cluster, dataServer, commands: [], configure });
}
