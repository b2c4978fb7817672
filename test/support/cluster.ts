/**
 * Starts `npm run cluster` for a test, without the steps that install something.
 * @module
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { pause } from "../../src/platform/testing/wait.ts";
import { freePort, Process, root, temporaryFolder } from "./server.ts";

export interface ListedProcess {
  readonly kind: "node" | "etcd";
  readonly name: string;
  readonly pid: number;
  readonly port: number;
  readonly dataDir: string;
}

export class LocalCluster {
  readonly folder: string;
  private readonly launcher: Process;

  private constructor(folder: string, port: number, flags: readonly string[]) {
    this.folder = folder;
    const script = [join(root, "scripts/run.sh"), join(root, "scripts/cluster/main.ts")];
    const place = ["--data-dir", folder, "--port", String(port)];
    this.launcher = new Process(["sh", ...script, ...place, ...flags]);
  }

  /** Resolves once clients can use every node. */
  static async start(
    folder = temporaryFolder(),
    flags: readonly string[] = [],
  ): Promise<LocalCluster> {
    const cluster = new LocalCluster(folder, await freePort(), flags);
    const { launcher } = cluster;
    while (!launcher.printed.includes("The cluster is ready")) {
      if (!launcher.alive) throw new Error(launcher.output);
      await pause(50);
    }
    return cluster;
  }

  /** The content of `cluster.json`. */
  get processes(): readonly ListedProcess[] {
    const text = readFileSync(join(this.folder, "cluster.json"), "utf8");
    return (JSON.parse(text) as { processes: ListedProcess[] }).processes;
  }

  get nodes(): readonly ListedProcess[] {
    return this.processes.filter(({ kind }) => kind === "node");
  }

  named(name: string): ListedProcess | undefined {
    return this.processes.find((one) => one.name === name);
  }

  /** Kills a process, and waits until the launcher has started it again. */
  async kill({ name, pid }: ListedProcess): Promise<void> {
    process.kill(pid, "SIGKILL");
    for (let now = this.named(name); now === undefined || now.pid === pid; ) {
      await pause(10);
      now = this.named(name);
    }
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
    this.launcher.signal("SIGKILL");
    await this.launcher.ended;
    for (const { pid } of processes) process.kill(pid, "SIGKILL");
  }

  /** @returns the exit status. */
  async stop(): Promise<number | null> {
    this.launcher.signal("SIGTERM");
    return (await this.launcher.ended).status;
  }
}
