/**
 * Parameters that take effect in this server.
 * @module
 */
import { defaultPolicy } from "../../../state/keyspace/resident/access.ts";
import { liveOthers, mayLead } from "../../../storage/log/cluster-log.ts";
import type { ServerContext } from "../context.ts";
import type { ServerOptions } from "./options.ts";
import type { effective } from "./parameters.ts";

/**
 * Applies a value. @returns the error text, or null.
 * @param text - The value as CONFIG GET shows it.
 * @param given - The value as the client sent it.
 */
export type Act = (text: string, given: string) => string | null;
type Acting = readonly [name: keyof typeof effective, value: string, act?: Act];

const tooManyClients =
  "The operating system is not able to handle the specified number of clients, try with";

const noClientCertificates =
  "it needs tls-port, tls-ca-cert-file, and tls-auth-clients yes or optional";

const lastCandidate =
  "no other running node may become the leader. Start one, or raise its replica-priority first";

function done(act: (text: string) => void): Act {
  return (text) => {
    act(text);
    return null;
  };
}

function ofClients(server: ServerContext, options: ServerOptions): Acting[] {
  const digestOf = (text: string, encoding: BufferEncoding): Buffer | null =>
    text === "" ? null : server.host.sha256(Buffer.from(text, encoding));
  // CONFIG SET receives one character per byte, whereas startup options contain UTF-8 text.
  const password = done((text) => {
    server.users.require(digestOf(text, "latin1"));
  });
  const started = digestOf(options.requirepass ?? "", "utf8");
  if (started !== null) server.users.require(started);
  const limit = (key: "bulkBytesMax" | "queryBytesMax") =>
    done((text) => {
      server.limits[key] = Number(text);
    });
  const { bulkBytesMax, queryBytesMax } = server.limits;
  const clientsMax = options.clientsMax ?? Number.POSITIVE_INFINITY;
  const clients: Act = (text) =>
    Number(text) <= clientsMax ? null : `${tooManyClients} ${clientsMax}`;
  const maxclients = Math.min(options.maxclients ?? 10_000, clientsMax);
  const output: Act = (text) => server.outputLimits.set(text);
  const readMsMax = server.engine.settings.get("busy-reply-threshold") ?? "5000";
  const readLimit: Act = (text) => server.engine.settings.set("busy-reply-threshold", text);
  return [
    ["busy-reply-threshold", readMsMax, readLimit],
    ["maxclients", String(maxclients), clients],
    ["timeout", String(options.timeout ?? 0)],
    ["protected-mode", options["protected-mode"] ?? "yes"],
    ["tcp-keepalive", String(options["tcp-keepalive"] ?? 300)],
    ["requirepass", started === null ? "" : "set", password],
    ["proto-max-bulk-len", String(bulkBytesMax), limit("bulkBytesMax")],
    ["client-query-buffer-limit", String(queryBytesMax), limit("queryBytesMax")],
    ["client-output-buffer-limit", server.outputLimits.text, output],
  ];
}

function ofTls(options: ServerOptions): Acting[] {
  const { certificates, hasTlsPort = false } = options;
  const isChecked = (): boolean => hasTlsPort && certificates?.checksClients === true;
  const user: Act = (text) => (text === "off" || isChecked() ? null : noClientCertificates);
  return [["tls-auth-clients-user", options["tls-auth-clients-user"] ?? "off", user]];
}

function ofUsers({ users, aclLog, tracking }: ServerContext): Acting[] {
  const channels = done((text) => {
    users.options.openChannels = text === "allchannels";
  });
  const logged = done((text) => {
    aclLog.lengthMax = Number(text);
  });
  const keysMax = done((text) => {
    tracking.limit(Number(text));
  });
  return [
    ["tracking-table-max-keys", String(tracking.keysMax), keysMax],
    ["acl-pubsub-default", "resetchannels", channels],
    ["acllog-max-len", String(aclLog.lengthMax), logged],
  ];
}

function ofLatency(server: ServerContext): Acting[] {
  const { latency } = server;
  const timing = (key: "slowUsec" | "thresholdMs") =>
    done((text) => {
      latency[key] = Number(text);
      server.updateProbe();
    });
  const tracking = done((text) => {
    latency.tracking = text === "yes";
  });
  const shown = done((text) => {
    latency.percentiles = text === "" ? [] : text.split(" ").map(Number);
  });
  return [
    ["slowlog-log-slower-than", "10000", timing("slowUsec")],
    ["slowlog-max-len", "128"],
    ["latency-monitor-threshold", "0", timing("thresholdMs")],
    ["latency-tracking", "yes", tracking],
    ["latency-tracking-info-percentiles", latency.percentiles.join(" "), shown],
  ];
}

function ofData(server: ServerContext): Acting[] {
  const replicas = (key: "countMin" | "lagMax") =>
    done((text) => {
      server.replicas[key] = Number(text);
    });
  let policy = defaultPolicy;
  const counting = (change: (text: string) => Partial<typeof policy>) =>
    done((text) => {
      policy = { ...policy, ...change(text) };
      server.engine.setAccessPolicy(policy);
    });
  const named = counting((text) => ({ name: text, counts: text.endsWith("-lfu") }));
  const limited = counting((text) => ({ bytesMax: Number(text) }));
  const sampled = counting((text) => ({ samples: Number(text) }));
  const factor = counting((text) => ({ logFactor: Number(text) }));
  const decay = counting((text) => ({ decayMinutes: Number(text) }));
  const notify: Act = (_text, given) => {
    server.publishKeyEvents(given);
    return null;
  };
  return [
    ["notify-keyspace-events", "", notify],
    ["maxmemory", "0", limited],
    ["maxmemory-samples", String(policy.samples), sampled],
    ["maxmemory-policy", "noeviction", named],
    ["lfu-log-factor", String(policy.logFactor), factor],
    ["lfu-decay-time", String(policy.decayMinutes), decay],
    ["min-replicas-to-write", "0", replicas("countMin")],
    ["min-replicas-max-lag", "10", replicas("lagMax")],
  ];
}

function ofElections(server: ServerContext): Acting[] {
  const name = "replica-priority";
  const priority: Act = (text) => {
    const view = server.cluster?.view;
    const isLast = view !== undefined && mayLead(view.self) && !liveOthers(view).some(mayLead);
    return text === "0" && isLast ? lastCandidate : server.engine.settings.set(name, text);
  };
  return [[name, server.engine.settings.get(name) ?? "100", priority]];
}

/** `redis-replica.ts` reads these whenever it needs them. */
const ofRedisReplicas: readonly Acting[] = [
  ["repl-backlog-size", "1048576"],
  ["repl-backlog-ttl", "3600"],
  ["repl-timeout", "60"],
  ["repl-ping-replica-period", "10"],
];

export function acting(server: ServerContext, options: ServerOptions): Acting[] {
  return [
    ...ofClients(server, options),
    ...ofTls(options),
    ...ofUsers(server),
    ...ofLatency(server),
    ...ofData(server),
    ...ofElections(server),
    ...ofRedisReplicas,
  ];
}
