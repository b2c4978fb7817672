/**
 * Runs a node as its own process: start, kill, stop, failed start. It only sends signals to
 * processes that it started, and ends all of them after the test file.
 * @module
 */

import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll } from "vitest";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { connectAdmin, findNode } from "../../src/servers/admin/client.ts";
import { freePort } from "./ports.ts";
import { program } from "./program.ts";
import { Client, ServerError } from "./resp.ts";

export const root = fileURLToPath(new URL("../..", import.meta.url));
const disk = new NodeDisk();
const readyMsMax = 60_000;
const stopMsMax = 60_000;
const running = new Set<ChildProcess>();
const folders: string[] = [];

afterAll(() => {
  for (const child of running) child.kill("SIGKILL");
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

export { freePort };

export function writeKek(path: string, bytes: Buffer = randomBytes(32), mode = 0o600): Buffer {
  writeFileSync(path, bytes);
  chmodSync(path, mode);
  return bytes;
}

export interface Ended {
  /** Null if a signal ended the process. */
  readonly status: number | null;
  readonly output: string;
}

/** Runs a command until it ends. */
export function runProgram(
  args: readonly string[],
  environment: Record<string, string> = {},
): Promise<Ended> {
  const process_ = new Process([process.execPath, program, ...args], { environment });
  return process_.ended;
}

interface ProcessOptions {
  readonly environment?: Record<string, string>;
  readonly folder?: string;
}

/** A child process and its output. */
export class Process {
  readonly child: ChildProcess;
  readonly ended: Promise<Ended>;
  output = "";
  /** Only the standard output. */
  printed = "";

  constructor(argv: readonly string[], options: ProcessOptions = {}) {
    this.child = spawn(argv[0], argv.slice(1), {
      stdio: ["ignore", "pipe", "pipe"],
      env: {
        ...process.env,
        NODE_ENV: "",
        VITEST: "",
        // As in scripts/run.sh. Without it, each process compiles all sources again.
        NODE_COMPILE_CACHE: join(root, "node_modules/.cache/node"),
        STRONGROOM_STATE_DIR: stateDir,
        ...options.environment,
      },
      ...(options.folder === undefined ? {} : { cwd: options.folder }),
    });
    running.add(this.child);
    this.child.stdout?.on("data", (part: Buffer) => {
      this.output += part.toString("latin1");
      this.printed += part.toString("latin1");
    });
    this.child.stderr?.on("data", (part: Buffer) => {
      this.output += part.toString("latin1");
    });
    this.ended = new Promise((resolve) => {
      this.child.once("error", () => resolve({ status: -1, output: this.output }));
      this.child.once("close", (status) => {
        running.delete(this.child);
        resolve({ status, output: this.output });
      });
    });
  }

  get alive(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  signal(name: NodeJS.Signals): void {
    this.child.kill(name);
  }
}

export interface ServerOptions {
  readonly dataDir?: string;
  readonly kek?: string;
  readonly password?: string;
  /** Additional flags of `serve`. */
  readonly flags?: readonly string[];
  environment?: Record<string, string>;
  /** Command before the program: `unshare …`. */
  readonly prefix?: readonly string[];
  /** Another program than the one of the working tree. */
  readonly program?: string;
}

/** A data directory with its key. The node can be started and stopped many times. */
export class Server {
  readonly folder = temporaryFolder();
  readonly dataDir: string;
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
    this.kek = options.kek ?? join(this.folder, "kek");
    this.flags = options.flags ?? [];
    this.spec = `file:${this.kek}`;
    if (options.kek === undefined) writeKek(this.kek);
  }

  /** Starts the process and does not wait. */
  async spawn(): Promise<Process> {
    this.port = await freePort();
    const { prefix = [], password, environment = {} } = this.#options;
    const started = this.#options.program ?? program;
    const serve = ["serve", "--port", String(this.port), "--bind", "127.0.0.1"];
    const admin = ["--admin-port", "0"];
    const data = ["--data-dir", this.dataDir, "--kek", this.spec];
    const secret = password === undefined ? {} : { STRONGROOM_REQUIREPASS: password };
    this.process = new Process(
      [...prefix, process.execPath, started, ...serve, ...admin, ...data, ...this.flags],
      { environment: { ...secret, ...environment } },
    );
    return this.process;
  }

  /**
   * Starts the node and waits until it replies to PING.
   * @throws with its output if it does not.
   */
  async start(): Promise<this> {
    let failed = await this.#attempt();
    // Another program may have taken the port meanwhile.
    for (let more = 3; more > 0 && failed.includes("SERVER_LISTEN_FAILED"); more--)
      failed = await this.#attempt();
    if (failed !== "") throw new Error(failed);
    return this;
  }

  /** @returns the reason why it does not serve; empty if it does. */
  async #attempt(): Promise<string> {
    const started = await this.spawn();
    const deadline = Date.now() + readyMsMax;
    while (Date.now() < deadline) {
      if (!started.alive) {
        const { status, output } = await started.ended;
        return `not started, status ${status}: ${output.slice(-2000)}`;
      }
      if (await this.#answers()) return "";
      await pause(20);
    }
    return `not ready after ${readyMsMax} ms: ${started.output.slice(-2000)}`;
  }

  async #answers(): Promise<boolean> {
    try {
      const client = await Client.open({ port: this.port });
      const reply = await client.send("PING").finally(() => client.close());
      return reply === "PONG" || (reply instanceof ServerError && /NOAUTH/.test(reply.message));
    } catch {
      return false;
    }
  }

  /** @throws with the node's output if it exits first, or has not printed `text` in a minute. */
  async untilPrinted(text: string): Promise<void> {
    const started = this.process as Process;
    await until(
      () => started.output.includes(text) || !started.alive,
      () => started.output,
    );
    if (!started.output.includes(text)) throw new Error(`no "${text}" in: ${started.output}`);
  }

  /** Starts the node and expects it to exit by itself. */
  async refused(): Promise<Ended> {
    const started = await this.spawn();
    const timer = setTimeout(() => started.signal("SIGKILL"), readyMsMax);
    const ended = await started.ended;
    clearTimeout(timer);
    return ended;
  }

  async client(): Promise<Client> {
    const client = await Client.open({ port: this.port });
    if (this.#options.password !== undefined) await client.call("AUTH", this.#options.password);
    return client;
  }

  async kill(): Promise<void> {
    this.process?.signal("SIGKILL");
    await this.process?.ended;
  }

  /** Sends SIGTERM and returns exit status and output. */
  async stop(): Promise<Ended> {
    const stopping = this.process as Process;
    stopping.signal("SIGTERM");
    const timer = setTimeout(() => stopping.signal("SIGKILL"), stopMsMax);
    const ended = await stopping.ended;
    clearTimeout(timer);
    return ended;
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

  /** As `rotate-dek`, but without a separate process. */
  async rotate(purpose: "storage" | "log"): Promise<void> {
    await connectAdmin(findNode(disk, stateDir, this.dataDir)).rotateKey({ purpose });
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
