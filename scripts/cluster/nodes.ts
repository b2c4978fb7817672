/**
 * The Strongroom nodes. They share a key file, which is stored next to their data directories.
 * @module
 */
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { makeKeyFile } from "../../src/cli/key-file.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import type { Layout } from "./layout.ts";
import type { ClusterOptions } from "./options.ts";
import type { Ports } from "./ports.ts";
import type { Service } from "./services.ts";

const root = join(import.meta.dirname, "../..");
/** Unlike strongroom.sh, this does not check the addon again, which cluster.sh has just built. */
const launch = 'exec sh "$0/run.sh" "$(sh "$0/program.sh" --build)" "$@"';
const program = ["sh", "-c", launch, join(root, "scripts")];

type FlagValue = string | number;

/** Command line arguments. A list repeats its flag for each value. */
export function flagsOf(flags: Record<string, FlagValue | readonly FlagValue[]>): string[] {
  return Object.entries(flags).flatMap(([flag, values]) =>
    [values].flat().flatMap((value) => [`--${flag}`, String(value)]),
  );
}

/** The path of the cluster's key file, which is created if necessary. */
export function keyFile(directory: string): string {
  const path = join(directory, "state", "kek");
  mkdirSync(join(directory, "state"), { recursive: true, mode: 0o700 });
  if (!existsSync(path)) makeKeyFile(new NodeDisk(), systemRandom, path);
  return path;
}

interface NodeService extends Service {
  readonly stateDir: string;
  /**
   * This node should be its group's initial leader, so that the leaders are on different machines.
   */
  readonly leadsFirst: boolean;
}

/**
 * Node n of each group stands for a process on machine n.
 * @param etcdUrls - Those of the directory, followed by those of each home.
 */
export function nodeServices(
  options: ClusterOptions,
  ports: Ports,
  { firstGroups, homeOf }: Layout,
  etcdUrls: readonly (readonly string[])[],
): NodeService[] {
  const { dataDir: directory, nodes } = options;
  const kek = keyFile(directory);
  return ports.nodes.map((port, at) => {
    const group = Math.floor(at / nodes);
    const n = at % nodes;
    // The nodes of the first group keep their names when groups are added.
    const name = `${group === 0 ? "" : `group-${group}-`}node-${n + 1}`;
    const dataDir = join(directory, name);
    const stateDir = join(directory, "state", name);
    const flags = {
      port,
      "data-dir": dataDir,
      "state-dir": stateDir,
      kek: `file:${kek}`,
      group,
      groups: firstGroups,
      founders: nodes,
      "cluster-enabled": options.clusterEnabled ?? [],
      copies: nodes === 1 ? 1 : [],
      etcd: etcdUrls[homeOf[group]],
      "directory-etcd": homeOf[group] === 0 ? [] : etcdUrls[0],
      "peer-port": ports.peers[at],
      "admin-port": ports.admin[at],
      "sqs-port": ports.sqs[at] ?? 0,
      "sentinel-port": ports.sentinel[at] ?? 0,
    };
    const words = [...program, "serve", ...flagsOf(flags), ...options.backup];
    const command = async (): Promise<string[]> => words;
    return {
      kind: "node",
      name,
      port,
      dataDir,
      stateDir,
      command,
      leadsFirst: n === group % nodes,
    };
  });
}
