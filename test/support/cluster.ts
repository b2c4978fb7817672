/**
 * Starts `npm run cluster` for a test, without the steps that install something.
 * @module
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { afterAll } from "vitest";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { etcdEnvironment } from "./etcd-settings.ts";
import { logFolders } from "./process.ts";
import { failureTimeout, untilReady } from "./program.ts";
import { freePort, Process, root, temporaryFolder } from "./server.ts";

export interface ListedProcess {
  readonly kind: "node" | "etcd";
  readonly name: string;
  readonly pid: number;
  readonly port: number;
  readonly dataDir: string;
  readonly stateDir: string;
}

const launchers: Process[] = [];

// A launcher that is killed leaves its nodes and etcd running.
afterAll(() => Promise.all(launchers.map((launcher) => launcher.stop())));

export class LocalCluster {
  readonly folder: string;
  private readonly launcher: Process;

  private constructor(folder: string, port: number, flags: readonly string[], timeout: string) {
    this.folder = folder;
    const script = [join(root, "scripts/run.sh"), join(root, "scripts/cluster/main.ts")];
    const place = ["--data-dir", folder, "--port", String(port)];
    const environment = {
      ...etcdEnvironment,
      STRONGROOM_FAILURE_TIMEOUT: timeout,
      STRONGROOM_ENABLE_DEBUG_COMMAND: "local",
    };
    this.launcher = new Process(["sh", ...script, ...place, ...flags], { environment });
    launchers.push(this.launcher);
    logFolders.add(folder);
  }

  /**
   * Resolves once the nodes are ready.
   * @param timeout - Their `--failure-timeout`.
   */
  static async start(
    folder = temporaryFolder(),
    flags: readonly string[] = [],
    timeout = failureTimeout,
  ): Promise<LocalCluster> {
    const cluster = new LocalCluster(folder, await freePort(), flags, timeout);
    const { launcher } = cluster;
    while (!launcher.printed.includes("The cluster is ready")) {
      if (!launcher.alive) throw new Error((await launcher.ended).output);
      await pause(50);
    }
    return cluster;
  }

  /** The content of `cluster.json`. */
  get processes(): readonly ListedProcess[] {
    const text = readFileSync(join(this.folder, "cluster.json"), "utf8");
    const { processes } = JSON.parse(text) as { processes: Omit<ListedProcess, "stateDir">[] };
    return processes.map((one) => ({ ...one, stateDir: join(this.folder, "state", one.name) }));
  }

  get nodes(): readonly ListedProcess[] {
    return this.processes.filter(({ kind }) => kind === "node");
  }

  named(name: string): ListedProcess | undefined {
    return this.processes.find((one) => one.name === name);
  }

  /** Kills a process, and waits until the launcher has started it again and all are ready. */
  async kill({ name, pid }: ListedProcess): Promise<void> {
    process.kill(pid, "SIGKILL");
    await until(() => (this.named(name)?.pid ?? pid) !== pid);
    await this.ready();
  }

  ready(): Promise<void> {
    return untilReady(...this.nodes);
  }

  /** The node that leads a group with these nodes. Default: the only group. */
  async leader(nodes = this.nodes): Promise<ListedProcess> {
    for (;;) {
      for (const node of nodes) {
        const client = new Redis({ port: node.port, lazyConnect: true, retryStrategy: () => null });
        client.on("error", () => {});
        const role = await client
          .connect()
          .then(() => client.role())
          .catch(() => []);
        client.disconnect();
        if (role[0] === "master") return node;
      }
      await pause(50);
    }
  }

  /** Kills all processes at once, as when the machine loses power. */
  async crash(): Promise<void> {
    const { processes } = this;
    await this.launcher.stop("SIGKILL");
    for (const { pid } of processes) process.kill(pid, "SIGKILL");
  }

  /** @returns the exit status. */
  async stop(): Promise<number | null> {
    return (await this.launcher.stop()).status;
  }
}
