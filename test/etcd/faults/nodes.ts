/**
 * The processes of the fault test, and the faults.
 * @module
 */

import { type ChildProcess, fork } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { pause } from "../../../src/platform/testing/wait.ts";
import type { EtcdCluster } from "../../support/etcd.ts";
import { newRoot } from "../../support/etcd-log.ts";
import { temporaryFolder } from "../../support/server.ts";
import { type NodeCalls, type Report, Talk, type TestCalls } from "./messages.ts";

const program = fileURLToPath(new URL("node.ts", import.meta.url));
/** The clocks of the nodes differ by this many milliseconds. */
const clockOffsets = [0, -3000, 5000];
const names = ["A", "B", "C"];

interface NodeProcess {
  child: ChildProcess;
  talk: Talk<TestCalls, NodeCalls>;
  /** The newest acknowledged entry when the process started. */
  since: number;
}

export class NodeSet {
  readonly nodes: NodeProcess[] = [];
  /** Number of the node that last said that it leads; -1 if none did. */
  leader = -1;
  readonly halted: string[] = [];
  readonly events: string[] = [];
  private readonly etcd: EtcdCluster;
  private readonly root = newRoot();
  private readonly folder = temporaryFolder();
  private readonly beginMs = performance.now();
  private ended = false;

  constructor(etcd: EtcdCluster) {
    this.etcd = etcd;
    for (const n of names.keys()) this.nodes.push(this.start(n, 0));
  }

  note(text: string): void {
    this.events.push(`${((performance.now() - this.beginMs) / 1000).toFixed(2)} ${text}`);
  }

  private file(n: number): string {
    return join(this.folder, names[n]);
  }

  private start(n: number, since: number): NodeProcess {
    const name = names[n];
    const args = [this.root, name, this.file(n), String(clockOffsets[n]), ...this.etcd.endpoints];
    const child = fork(program, args);
    const talk = new Talk<TestCalls, NodeCalls>(
      (message) => child.connected && child.send(message),
      {
        snapshot: (atLeast: number) => this.snapshot(n, atLeast),
        durable: (nodeId: string) => this.durable(names.indexOf(nodeId)),
      },
    );
    child.on("message", (message: Report | Parameters<typeof talk.receive>[0]) => {
      if (message.kind === "question" || message.kind === "answer") talk.receive(message);
      else this.report(n, message);
    });
    child.on("exit", (code) => {
      talk.lost();
      if (code !== null && !this.ended) this.halted.push(`${name} ended with ${code}`);
    });
    return { child, talk, since };
  }

  private report(n: number, { kind, text }: Report): void {
    this.note(`${names[n]} ${kind}: ${text}`);
    if (kind === "leads") this.leader = n;
    else this.halted.push(`${names[n]}: ${text}`);
  }

  private async snapshot(except: number, atLeast: number): Promise<string> {
    for (const [n, { talk }] of this.nodes.entries()) {
      if (n === except) continue;
      const status = await Promise.race([talk.ask("status"), pause(300)]);
      if (status && status.last >= atLeast) return (await talk.ask("snapshot")) ?? "";
    }
    return "";
  }

  private async durable(n: number): Promise<number> {
    const status = await Promise.race([this.nodes[n]?.talk.ask("status"), pause(300)]);
    return status?.durable ?? -1;
  }

  async kill(n: number, downMs: number, newest: number, wipe = false): Promise<void> {
    this.nodes[n]?.child.kill("SIGKILL");
    await pause(downMs);
    if (wipe) rmSync(this.file(n), { force: true });
    this.nodes[n] = this.start(n, newest);
  }

  async freeze(n: number, ms: number): Promise<void> {
    const { child } = this.nodes[n];
    child.kill("SIGSTOP");
    await pause(ms);
    child.kill("SIGCONT");
  }

  /**
   * One disk may be lost at a time: the others must hold everything that was acknowledged when
   * they started.
   */
  async mayWipe(): Promise<boolean> {
    for (const { talk, since } of this.nodes) {
      const status = await Promise.race([talk.ask("status"), pause(500)]);
      if (!status || status.durable < since) return false;
    }
    return true;
  }

  end(): void {
    this.ended = true;
    for (const { child } of this.nodes) child.kill("SIGKILL");
  }
}
