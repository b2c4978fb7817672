/**
 * A cluster made by `cluster init` and `cluster join`. The node and etcd share their machine's
 * network and disk. Like a service manager, the test restarts only the supervisor.
 * @module
 */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { isStrongroomError } from "../../src/base/errors.ts";
import { portOffsets } from "../../src/cluster/machines/addresses.ts";
import { readMemberFile } from "../../src/cluster/machines/member-file.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { childOf } from "../support/children.ts";
import { FaultCluster } from "./cluster.ts";
import { nodes } from "./options.ts";

export const machinePorts = Object.values(portOffsets).map((offset) => 6382 + offset);

/** Faults accept these names, besides those of whole machines. */
export const partsOf = (...parts: ("supervisor" | "etcd" | "node" | "data")[]): string[] =>
  parts.flatMap((part) => nodes.map((name) => `${name}/${part}`));

export class MachineCluster extends FaultCluster {
  /** The machines that have lost a member, and must therefore replace themselves. */
  private readonly wiped = new Set<string>();

  override dataDir(name: string): string {
    return join(this.disk(name), "data");
  }

  private stateOf(name: string): string | undefined {
    try {
      const read = readMemberFile(new NodeDisk(), `${this.dataDir(name)}-etcd`);
      return read === null ? undefined : String(read.file.state);
    } catch (error) {
      if (!isStrongroomError(error, "MEMBER_FILE_INVALID")) throw error;
      return "corrupted";
    }
  }

  /** Once the member file exists, `serve` must complete a join that a fault has interrupted. */
  protected override async startWords(name: string): Promise<string[]> {
    if (this.stateOf(name) !== undefined) return ["serve"];
    if (name === nodes[0] && !this.wiped.has(name)) return ["cluster", "init"];
    const replace = this.wiped.has(name) ? ["--replace", this.network.address(name)] : [];
    return ["cluster", "join", await this.token(), ...replace];
  }

  private async token(): Promise<string> {
    for (; ; await delay(500))
      for (const name of nodes.filter((one) => this.stateOf(one) === "member")) {
        const { status, output } = await this.administer(name, ["cluster", "token"]);
        if (status === 0) return output.trim();
      }
  }

  override async hasAllMembers(): Promise<boolean> {
    return nodes.every((name) => this.stateOf(name) === "member");
  }

  protected override pidsOf(target: string): number[] {
    const [name, part] = target.split("/");
    const supervisors = super.pidsOf(name);
    if (part === "supervisor") return supervisors;
    if (part === "etcd" || part === "node")
      return supervisors.map((pid) => childOf(pid, part)).filter(Number.isInteger);
    const { stdout } = spawnSync("ip", ["netns", "pids", name], { encoding: "utf8" });
    // A supervisor that has just started may not have entered the namespace yet.
    return [...new Set([...supervisors, ...stdout.split("\n").filter(Boolean).map(Number)])];
  }

  /** A whole machine falls silent, and has forgotten its connections when it returns. */
  override async switchOff(target: string): Promise<() => void> {
    const [name, part] = target.split("/");
    if (part === "etcd" || part === "node") {
      this.signal(target, "SIGKILL");
      return () => {};
    }
    if (part === "supervisor") return super.switchOff(name, target);
    const plugIn = this.network.unplug(name);
    const start = await super.switchOff(name);
    return () => {
      // An operator's command may have started meanwhile, and would stay in the old namespace.
      this.signal(name, "SIGKILL");
      plugIn();
      start();
    };
  }

  override wipe(target: string): void {
    if (nodes.includes(target)) this.wiped.add(target);
    super.wipe(target);
  }
}
