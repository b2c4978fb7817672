/**
 * Applies the startup parameters to the server through the same code as CONFIG SET, and reports the
 * lines in the configuration file that have no effect.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import { type Logger, loggableFields } from "../cli/serve/logger.ts";
import { clusterAddresses } from "../cli/settings/cluster.ts";
import type { Settings } from "../cli/settings/resolve.ts";
import type { StrongroomNode } from "../node/open.ts";
import { applyGroupSettings } from "../servers/redis/config/group.ts";
import type { ServerContext } from "../servers/redis/context.ts";

/** The configured values of the parameters that all replicas share. */
function sharedIn({ engine }: Pick<ServerContext, "engine">, settings: Settings) {
  return engine.sharedSettings.names.flatMap((name): [string, string][] => {
    const value = settings[name as keyof Settings] ?? settings.file.parameters.get(name);
    return value === undefined ? [] : [[name, String(value)]];
  });
}

/** Proposes the configured values of the parameters that all replicas share, if they differ. */
export async function shareSettings(node: StrongroomNode, settings: Settings, logger: Logger) {
  const given = sharedIn(node, settings);
  try {
    await node.engine.sharedSettings.set(new Map(given));
  } catch (error) {
    // The node serves reads even if it cannot write, for example because the disk is full.
    logger.warn(
      { ...loggableFields(error), parameters: given },
      "configured parameters were not set",
    );
  }
}

/** Redis warns below the same limit. */
const maxmemoryUsefulMin = 2 ** 20;

const ofFlags = [
  "maxmemory-samples",
  "maxmemory-policy",
  "maxmemory",
  "notify-keyspace-events",
] as const;

/** Call before the first client can connect. @throws CONFIG_INVALID. */
export function setParameters(server: ServerContext, settings: Settings, logger: Logger): void {
  const { names } = server.engine.sharedSettings;
  const own = new Map([
    ["proto-max-bulk-len", String(settings["value-bytes-max"])],
    ...ofFlags.map((name): [string, string] => [name, String(settings[name])]),
    ...[...settings.file.parameters].filter(([name]) => !names.includes(name)),
  ]);
  for (const [name, value] of own) {
    const refusal = server.settings.set(name, value);
    if (refusal !== null) throw new StrongroomError("CONFIG_INVALID", `${name}: ${refusal}`);
  }
  server.masterNames.configured = settings["sentinel-name"];
  if (settings.announce !== undefined) server.masterNames.announced = clusterAddresses(settings);
  server.settings.rewriter.begin();
  const before = new Map([...own.keys()].map((name) => [name, server.settings.get(name)]));
  applyGroupSettings(server);
  const overruled = [...before, ...sharedIn(server, settings)]
    .filter(([name, value]) => server.settings.get(name) !== value)
    .map(([name]) => name);
  reportWithoutEffect(settings, overruled, logger);
  const maxmemory = Number(server.settings.get("maxmemory"));
  if (maxmemory > 0)
    logger.info(
      { maxmemory, cacheBytes: settings["cache-bytes"] },
      "maxmemory limits the size of the data set, whether in memory or on disk; use cache-bytes " +
        "to limit the cache",
    );
  warnOfRefusedWrites(server, logger);
  const { "cluster-enabled": configured } = settings;
  const stored = server.settings.get("cluster-enabled");
  if (configured !== undefined && configured !== stored)
    logger.warn(
      `cluster-enabled ${configured} has no effect, because this cluster has cluster-enabled ` +
        `${stored}. Correct the setting or, in a cluster with one group, use CONFIG SET`,
    );
}

/** Warns of parameters that are valid, but leave the node unable to store anything. */
function warnOfRefusedWrites(server: ServerContext, logger: Logger): void {
  if (server.cluster === null && server.lacksReplicas)
    logger.warn(
      { "min-replicas-to-write": server.replicas.countMin },
      "this node refuses all writes with NOREPLICAS, because min-replicas-to-write is set and a " +
        "single node has no replicas. Reads work. Set it to 0, or form a cluster",
    );
  const maxmemory = Number(server.settings.get("maxmemory"));
  if (server.engine.isOutOfMemory)
    logger.warn(
      { maxmemory },
      "this node refuses all writes that add data with OOM, because the data exceeds maxmemory " +
        "and maxmemory-policy finds nothing to evict. Reads and deletes work. Raise maxmemory",
    );
  else if (maxmemory > 0 && maxmemory < maxmemoryUsefulMin)
    logger.warn(
      { maxmemory },
      "maxmemory is less than 1 MiB, so this node will soon refuse all writes or evict every " +
        "key. A number without a unit means bytes; write 512mb, for example",
    );
}

/** What the node does instead, for the lines that an operator is most likely to rely on. */
const insteadsOf = ({ appendfsync }: Settings): [names: RegExp, instead: string][] => [
  [
    /^(appendonly|appendfsync|save)$/,
    appendfsync === "always"
      ? "Every write is on disk before its reply is sent. Only the --appendfsync flag changes " +
        "that."
      : "Because of --appendfsync everysec, every write is on disk within a second.",
  ],
  [/^(dbfilename|appendfilename)$/, "Redis data files are not loaded: use `strongroom import`."],
  [/^(daemonize|pidfile|supervised)$/, "The node stays in the foreground."],
  [/^(logfile|syslog-enabled)$/, "The node does not write its own log file."],
];

/** @param overruled - Parameters whose value in the database differs from the configured one. */
function reportWithoutEffect(settings: Settings, overruled: readonly string[], logger: Logger) {
  const { file } = settings;
  const stored = overruled.flatMap((name) => {
    const origin = file.origins.get(name);
    return origin === undefined
      ? []
      : [{ name: `${name} (the database has a different value)`, origin }];
  });
  const lines = [...file.withoutEffect, ...stored];
  if (lines.length === 0) return;
  const names = [...new Set(lines.map(({ name }) => name))];
  const notes = insteadsOf(settings).filter(([of]) => names.some((name) => of.test(name)));
  const hasFlags = lines.some(({ origin }) => origin.startsWith("--"));
  const kind = hasFlags ? "settings" : "lines of the configuration file";
  const list = `these ${kind} have no effect: ${names.join(", ")}.`;
  const places = lines.map(({ origin }) => origin.replace(`${file.name}:`, "").trim());
  logger.warn(
    { file: file.name, lines: places.join(" ") },
    [list, ...notes.map(([, instead]) => instead)].join(" "),
  );
}
