/**
 * The commands of the sentinel port. They identify the node as a sentinel and give the leader's
 * address. None of them reads data, publishes a message or shows the clients of the data port.
 * https://redis.io/docs/latest/develop/reference/sentinel-clients/
 * @module
 */
import { redisVersion } from "../../../resp/version.ts";
import type { Call, ServerCommand, ServerContext } from "../context.ts";
import { auth } from "./connection/auth.ts";
import { client } from "./connection/client.ts";
import { hello } from "./connection/hello.ts";
import { ping } from "./connection/ping.ts";
import { quit } from "./connection/quit.ts";
import { reset } from "./connection/reset.ts";
import { container, command as define } from "./define.ts";
import { command } from "./introspection/command.ts";
import type { Field } from "./introspection/info/memory.ts";
import { info, writeSections } from "./introspection/info.ts";
import { subscribing } from "./pubsub/subscribe.ts";
import { role } from "./replication/role.ts";
import { masterSummaries, sentinel } from "./replication/sentinel.ts";

function serverFields({ settings, runId, nowMs, startMs }: ServerContext): Field[] {
  return [
    ["redis_version", redisVersion],
    ["redis_build_id", "strongroom"],
    ["redis_mode", "sentinel"],
    ["run_id", runId],
    ["tcp_port", settings.get("port") ?? 0],
    ["uptime_in_seconds", Math.floor((nowMs - startMs) / 1000)],
  ];
}

function sentinelFields(call: Call): Field[] {
  const masters = masterSummaries(call);
  return [
    ["sentinel_masters", masters.length],
    ["sentinel_tilt", 0],
    ["sentinel_running_scripts", 0],
    ["sentinel_scripts_queue_length", 0],
    ...masters.map((summary, n): Field => [`master${n}`, summary]),
  ];
}

function writeInfo(call: Call): void {
  writeSections(call, [
    { name: "Server", fields: serverFields },
    { name: "Clients", fields: ({ clients }) => [["connected_clients", clients.size]] },
    { name: "Sentinel", fields: () => sentinelFields(call) },
  ]);
}

function writeRole({ server, reply }: Call): void {
  const names = server.masterNames.all;
  reply.array(2);
  reply.bulkText("sentinel");
  reply.array(names.length);
  for (const name of names) reply.bulkText(name);
}

const named = (commands: readonly ServerCommand[], names: readonly string[]): ServerCommand[] =>
  commands.filter(({ name }) => names.includes(name));

/**
 * rueidis turns tracking on for every connection. This port has no keys to report, and the real
 * command would reveal those of the data port.
 */
const tracking = define({
  name: "tracking",
  arity: -3,
  flags: ["noscript", "loading", "stale"],
  summary: "Has no effect, because a sentinel has no keys",
  run: ({ reply }) => reply.ok(),
});

const ofOwnClient = named(client.subcommands ?? [], [
  "getname",
  "id",
  "info",
  "setinfo",
  "setname",
]);

export const sentinelPortCommands: readonly ServerCommand[] = [
  auth,
  command,
  container({ ...client, subcommands: [...ofOwnClient, tracking] }),
  hello,
  { ...info, run: writeInfo },
  ping,
  quit,
  reset,
  { ...role, run: writeRole },
  sentinel,
  ...named(subscribing, ["psubscribe", "punsubscribe", "subscribe", "unsubscribe"]),
];
