/**
 * Runs a node as its own process: start, kill, stop, failed start. It only sends signals to
 * processes that it started, and ends all of them after the test file.
 * @module
 */

import { randomBytes } from "node:crypto";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll } from "vitest";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { runProgram } from "./commands.ts";
import { freePort } from "./ports.ts";
import { type Ended, killProcesses, Process } from "./process.ts";
import { failureTimeout, type ProgramOptions, startProgram, untilReady } from "./program.ts";
import { Client } from "./resp.ts";

export const root = fileURLToPath(new URL("../..", import.meta.url));
const folders: string[] = [];

afterAll(async () => {
  await killProcesses();
  for (const folder of folders) rmSync(folder, { recursive: true, force: true });
});

/** A new folder, which is deleted after the test file. STRONGROOM_TEST_DIR selects the disk. */
export function temporaryFolder(): string {
  const folder = mkdtempSync(join(process.env.STRONGROOM_TEST_DIR ?? tmpdir(), "strongroom-"));
  folders.push(folder);
  return folder;
}

/** The state directory of all processes of this test file, separate from the developer's. */
export const stateDir = join(temporaryFolder(), "state");
process.env.STRONGROOM_STATE_DIR = stateDir;

export { type Ended, freePort, Process, runProgram };

export function writeKek(path: string, bytes: Buffer = randomBytes(32), mode = 0o600): Buffer {
  writeFileSync(path, bytes);
  chmodSync(path, mode);
  return bytes;
}

export interface ServerOptions extends ProgramOptions {
  readonly dataDir?: string;
  readonly stateDir?: string;
  readonly kek?: string;
  readonly password?: string;
  /** Additional flags of `serve`. */
  readonly flags?: readonly string[];
}

/** A data directory with its key. The node can be started and stopped many times. */
export class Server {
  readonly folder = temporaryFolder();
  readonly dataDir: string;
  readonly stateDir: string;
  readonly kek: string;
  flags: readonly string[];
  /** Value of `--kek`. */
  spec: string;
  port = 0;
  process: Process | null = null;
  readonly #options: ServerOptions;

  constructor(options: ServerOptions = {}) {
    this.#options = options;
    this.dataDir = options.dataDir ?? join(this.folder, "data");
    this.stateDir = options.stateDir ?? stateDir;
    this.kek = options.kek ?? join(this.folder, "kek");
    this.flags = options.flags ?? [];
    this.spec = `file:${this.kek}`;
    if (options.kek === undefined) writeKek(this.kek);
  }

  /** Starts the process and does not wait. */
  async spawn(): Promise<Process> {
    this.port = await freePort();
    const { password } = this.#options;
    const serve = ["serve", "--port", String(this.port), "--bind", "127.0.0.1"];
    const admin = ["--admin-port", "0"];
    const data = ["--data-dir", this.dataDir, "--kek", this.spec];
    const environment = {
      STRONGROOM_STATE_DIR: this.stateDir,
      STRONGROOM_FAILURE_TIMEOUT: failureTimeout,
      STRONGROOM_ENABLE_DEBUG_COMMAND: "local",
      ...(password !== undefined && { STRONGROOM_REQUIREPASS: password }),
      ...this.#options.environment,
    };
    const words = [...serve, ...admin, ...data, ...this.flags];
    this.process = startProgram(words, { ...this.#options, environment });
    return this.process;
  }

  /**
   * Starts the node and waits until it is ready.
   * @throws with its output if it exits instead.
   */
  async start(portsMax = 4): Promise<this> {
    const started = await this.spawn();
    try {
      await untilReady(this);
      return this;
    } catch (error) {
      // Another program may have taken the port meanwhile.
      if (portsMax === 1 || !started.output.includes("SERVER_LISTEN_FAILED")) throw error;
      return this.start(portsMax - 1);
    }
  }

  /** Starts a node that may be halted or refuse writes, and waits until it accepts clients. */
  async startImpaired(): Promise<this> {
    await this.spawn();
    await this.untilPrinted("  connect ");
    return this;
  }

  untilPrinted(text: string): Promise<void> {
    return (this.process as Process).untilPrinted(text);
  }

  /** Starts the node and expects it to exit by itself. */
  async refused(): Promise<Ended> {
    return (await this.spawn()).exit();
  }

  async client(): Promise<Client> {
    const client = await Client.open({ port: this.port });
    if (this.#options.password !== undefined) await client.call("AUTH", this.#options.password);
    return client;
  }

  async kill(): Promise<void> {
    await this.process?.stop("SIGKILL");
  }

  /** Sends SIGTERM and returns exit status and output. */
  stop(): Promise<Ended> {
    return (this.process as Process).stop();
  }

  /**
   * Runs a command on this directory. All commands except `serve` get the node's KEK from the
   * environment.
   */
  run(command: string, ...args: string[]): Promise<Ended> {
    const environment: Record<string, string> =
      command === "serve" ? {} : { STRONGROOM_KEK: this.spec };
    return runProgram([command, ...args, "--data-dir", this.dataDir], environment);
  }

  async rotate(purpose: "storage" | "log"): Promise<void> {
    const { connectAdmin, findNode } = await import("../../src/servers/admin/client.ts");
    await connectAdmin(findNode(new NodeDisk(), this.stateDir, this.dataDir)).rotateKey({
      purpose,
    });
  }

  /** `status --json` of the running node. */
  async status(): Promise<Record<string, unknown> & { keys: KeyRow[] }> {
    const { status, output } = await this.run("status", "--json");
    if (status !== 0) throw new Error(output);
    return JSON.parse(output);
  }
}

interface KeyRow {
  readonly id: number;
  readonly purpose: string;
  readonly state: string;
  readonly bytes: number;
  readonly records: number;
}
