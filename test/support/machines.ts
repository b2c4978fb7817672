/**
 * Machines of a cluster that runs its own etcd. Each has a loopback address and a folder.
 * @module
 */
import { randomInt } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { probePort } from "../../src/platform/net/port-probe.ts";
import { until } from "../../src/platform/testing/wait.ts";
import type { MemberFile } from "../../src/replica/api/machine-api.ts";
import { connectAdmin, findNode } from "../../src/servers/admin/client.ts";
import { childOf } from "./children.ts";
import { failureTimeout, startProgram } from "./program.ts";
import { Client } from "./resp.ts";
import { type Process, runProgram, temporaryFolder, writeKek } from "./server.ts";

/** Each worker has its own addresses. */
const network = `127.${21 + Number(process.env.VITEST_POOL_ID ?? 1)}.${randomInt(256)}`;
const port = 22_380;
const password = "pässword of the cluster";
let count = 0;

export function newKek(): string {
  const path = join(temporaryFolder(), "kek");
  writeKek(path);
  return `file:${path}`;
}

type Settings = Readonly<Record<string, unknown>>;

export class Machine {
  readonly folder = temporaryFolder();
  readonly host = `${network}.${++count}`;
  readonly address = `${this.host}:${port + 2}`;
  readonly dataDir = join(this.folder, "data");
  readonly etcdDir = `${this.dataDir}-etcd`;
  environment: Record<string, string> = { STRONGROOM_REQUIREPASS: password };
  process!: Process;
  readonly stateDir = join(this.folder, "state");
  private readonly config = join(temporaryFolder(), "config.json");
  private settings: Settings = {
    port,
    "peer-port": port + 2,
    "admin-port": 0,
    "data-dir": this.dataDir,
    "failure-timeout": failureTimeout,
    "recovery-wait-ms": 0,
  };

  constructor(settings: Settings) {
    this.configure(settings);
  }

  configure(changes: Settings): this {
    this.settings = { ...this.settings, ...changes };
    writeFileSync(this.config, JSON.stringify(this.settings), { mode: 0o600 });
    return this;
  }

  private get place(): string[] {
    return ["--config", this.config, "--state-dir", this.stateDir];
  }

  start(...words: string[]): this {
    this.process = startProgram([...words, ...this.place], { environment: this.environment });
    return this;
  }

  init(...flags: string[]): this {
    return this.start("cluster", "init", "--announce", this.host, ...flags);
  }

  join(token: string, ...flags: string[]): this {
    return this.start("cluster", "join", token, "--announce", this.host, ...flags);
  }

  /** Waits for a text in the output. By default, it is the end of a setup command. */
  says(text = "From now on"): Promise<void> {
    return this.process.untilPrinted(text);
  }

  async fails(text: string): Promise<void> {
    await this.says(text);
    expect(await this.process.ended).toMatchObject({ status: 1 });
  }

  /** Kills the supervisor, and waits until its children have ended as well. */
  async kill(): Promise<void> {
    await this.process.stop("SIGKILL");
    for (const offset of [0, 2, 4, 5])
      await until(async () => (await probePort(`${this.host}:${port + offset}`)) !== null);
  }

  async stop(): Promise<void> {
    const { status, output } = await this.process.stop();
    expect(status, output).toBe(0);
  }

  /** The id of a child of the supervisor, or NaN if it is not running. */
  pidOf(kind: "node" | "etcd"): number {
    return childOf(this.process.child.pid, kind);
  }

  get file(): MemberFile {
    return JSON.parse(readFileSync(join(this.etcdDir, "member.json"), "utf8")).file;
  }

  get admin() {
    return connectAdmin(findNode(new NodeDisk(), this.stateDir, this.dataDir));
  }

  async token(): Promise<string> {
    return (await this.admin.getCluster({ runningOnly: true })).joinToken;
  }

  run(...words: string[]) {
    return runProgram([...words, ...this.place]);
  }

  async callOnce(...words: string[]): Promise<string> {
    const client = await Client.open({ host: this.host, port });
    try {
      await client.call("AUTH", Buffer.from(password));
      return String(await client.call(...words));
    } finally {
      client.close();
    }
  }

  /** Repeats an idempotent command until it succeeds, because a failover may be in progress. */
  async call(...words: string[]): Promise<string> {
    let result = "";
    const attempt = async (): Promise<boolean> => {
      try {
        result = await this.callOnce(...words);
        return true;
      } catch (error) {
        result = String(error);
        return false;
      }
    };
    await until(attempt, () => `${result}\n${this.process.output}`);
    return result;
  }
}
