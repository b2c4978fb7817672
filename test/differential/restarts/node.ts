/**
 * A node in a process of its own, with settings that cause many flushes and evictions.
 * @module
 */
import { onlyTls } from "../../../src/servers/net/testing/rig.ts";
import { freePort, Server } from "../../support/server.ts";
import { BulkClient } from "../bulk.ts";
import { RawClient } from "../client.ts";
import { clean, type Step, type Subject, words } from "./pair.ts";

const replyMsMax = 120_000;
const restless = [
  ...["--cache-bytes", "4mb", "--log-file-bytes", "512kb"],
  ...["--segment-bytes", "1mb", "--flush-interval-ms", "100"],
];

interface SubjectOptions {
  readonly tls?: boolean;
  readonly environment?: Record<string, string>;
}

export class NodeSubject implements Subject {
  /** Null before the first start, and after a failure. */
  private node: Server | null = null;
  private client: BulkClient | null = null;
  private resp3 = false;
  private tlsPort = 0;
  private readonly options: SubjectOptions;

  constructor(options: SubjectOptions = {}) {
    this.options = options;
  }

  private async start(): Promise<Server> {
    const { tls, environment = {} } = this.options;
    if (tls) this.tlsPort = await freePort();
    const files = ["--tls-cert", onlyTls.tlsCert, "--tls-key", onlyTls.tlsKey];
    const flags = [...restless, ...(tls ? ["--tls-port", String(this.tlsPort), ...files] : [])];
    return new Server({ flags, environment }).start();
  }

  close(): void {
    this.client?.close();
  }

  private async connect(node: Server): Promise<BulkClient> {
    this.close();
    this.client = await BulkClient.open(this.tlsPort || node.port, this.options.tls);
    await this.client.exchange([words("HELLO", this.resp3 ? "3" : "2")]);
    return this.client;
  }

  /** After a failure, a new node gets a new data directory. */
  async reset(resp3: boolean): Promise<void> {
    this.resp3 = resp3;
    this.node ??= await this.start();
    const client = await this.connect(this.node);
    await client.exchange(clean);
  }

  private async orFail<Result>(action: (node: Server) => Promise<Result>): Promise<Result> {
    const node = this.node as Server;
    const late = setTimeout(() => void node.kill(), replyMsMax);
    try {
      return await action(node);
    } catch (error) {
      this.node = null;
      await node.kill();
      throw error;
    } finally {
      clearTimeout(late);
    }
  }

  exchange(commands: readonly Step[]): Promise<readonly Buffer[]> {
    return this.orFail(() => (this.client as BulkClient).exchange(commands));
  }

  restart(): Promise<void> {
    return this.orFail(async (node) => {
      await node.kill();
      await node.start();
      await this.connect(node);
    });
  }

  evict(): Promise<void> {
    return this.orFail(async (node) => {
      // Another connection, because this one may be between MULTI and EXEC.
      const control = await RawClient.open(node.port);
      const reply = await control.call("DEBUG", "DROPCACHE").finally(() => control.close());
      if (String(reply) !== "+OK\r\n") throw new Error(`DROPCACHE: ${reply}`);
    });
  }
}
