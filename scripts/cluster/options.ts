/**
 * The command line of `npm run cluster`.
 * @module
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";

export interface ClusterOptions {
  readonly dataDir: string;
  readonly port: number;
  /** The SQS port of the first node; the others follow it. 0: none. */
  readonly sqsPort: number;
  /** The same for the sentinel ports. */
  readonly sentinelPort: number;
  /** Number of groups, and of nodes in each of them. */
  readonly groups: number;
  readonly nodes: number;
  /** Number of etcds that hold logs. If there are several, the directory has another one. */
  readonly etcds: number;
  /** The setting of the same name, which is passed to every node. */
  readonly clusterEnabled: string | undefined;
  /** Time for which a node stays down. */
  readonly restartAfterMs: number;
  /** The backup flags, which are passed to every node. */
  readonly backup: readonly string[];
}

export const usage = `Usage: npm run cluster -- [options]

Runs a cluster on this machine for development, and restarts any process that exits. Ctrl-C stops
it. For a cluster on several machines, see \`strongroom cluster init --help\`.

Options:
  --data-dir <dir>     folder for the data, the key file and the logs (default cluster)
  --port <n>           port of the first node; the others follow it (default 7000)
  --nodes <n>          number of nodes in each group (default 3)
  --groups <n>         number of groups, which divide the hash slots (default 1)
  --etcds <n>          number of etcds among which the groups are spread (default 1)
  --cluster-enabled <yes|no>
                       whether a new cluster of one group serves cluster clients (default no)
  --sqs-port <n>       SQS port of the first node
  --sentinel-port <n>  Sentinel port of the first node
  --restart-after <s>  seconds until a node that has exited starts again (default 0)
  --backup <place>     passed to every node, like the other --backup-* flags of \`serve\`
  -h, --help           show this text`;

function integer(name: string, text: string, min: number, max: number): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || value < min || value > max)
    throw new Error(`--${name} must be from ${min} to ${max}`);
  return value;
}

/** @throws Error with a message for the user. */
export function clusterOptions(argv: readonly string[]): ClusterOptions {
  const text = { type: "string" } as const;
  const { values } = parseArgs({
    args: [...argv],
    options: {
      "data-dir": { ...text, default: "cluster" },
      port: { ...text, default: "7000" },
      "sqs-port": { ...text, default: "0" },
      "sentinel-port": { ...text, default: "0" },
      nodes: { ...text, default: "3" },
      groups: { ...text, default: "1" },
      etcds: { ...text, default: "1" },
      "restart-after": { ...text, default: "0" },
      "cluster-enabled": text,
      backup: text,
      "backup-endpoint": text,
      "backup-addressing": text,
      "backup-sse": text,
      "backup-sse-key": text,
      "backup-append-only": { type: "boolean" },
      "backup-keep": text,
      "backup-hold": text,
      "backup-new-timeline": { type: "boolean" },
      "backup-required": { type: "boolean" },
    },
  });
  if (values.backup?.includes("://") === false) values.backup = resolve(values.backup);
  const backup = Object.entries(values).filter(([name]) => name.startsWith("backup"));
  const groups = integer("groups", values.groups, 1, 100);
  const clusterEnabled = values["cluster-enabled"];
  if (![undefined, "yes", groups === 1 && "no"].includes(clusterEnabled))
    throw new Error("--cluster-enabled must be yes or, with one group, no");
  return {
    clusterEnabled,
    backup: backup.flatMap(([name, value]) => [`--${name}`, String(value)]),
    dataDir: resolve(values["data-dir"]),
    port: integer("port", values.port, 1, 65_000),
    sqsPort: integer("sqs-port", values["sqs-port"], 0, 65_000),
    sentinelPort: integer("sentinel-port", values["sentinel-port"], 0, 65_000),
    restartAfterMs: 1000 * integer("restart-after", values["restart-after"], 0, 3600),
    groups,
    etcds: integer("etcds", values.etcds, 1, groups),
    nodes: integer("nodes", values.nodes, 1, 16),
  };
}
