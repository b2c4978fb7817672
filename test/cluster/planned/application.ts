/**
 * Runs all workloads against one node, with real clients that retry nothing. Every error and every
 * closed connection is a disturbance, except that a stopping node closes its own connections.
 * @module
 */
import { Agent } from "node:https";
import { connect as connectTls } from "node:tls";
import { SQS } from "@aws-sdk/client-sqs";
import { Redis } from "ioredis";
import { createClient } from "redis";
import { sized } from "../../../src/platform/testing/sized.ts";
import { pause } from "../../../src/platform/testing/wait.ts";
import { MixedClient } from "../../support/mixed-client.ts";
import type { Key } from "../../support/queues.ts";
import { Client } from "../../support/resp.ts";
import { consumers, type Ledger, type Workload, writers } from "./workloads.ts";

export const login = { username: "app", password: "secret of the application" };
export const ports = { "tls-port": 22_386, "sqs-tls-port": 22_387 };
export const servername = "strongroom.test";
/** With short pauses, the writers of three applications use up two cores. */
const stepPauseMs = sized(300, 25);
const connectionLost =
  /closed|isn't writeable|offline|ECONNRE|EPIPE|hang up|socket disconnected|connection lost/i;
let lastKey = 0;

export interface Setup {
  readonly ledger: Ledger;
  readonly disturbances: string[];
  readonly ca: string[];
  /** Logs the ioredis clients in. The others use the password. */
  readonly identity: { readonly cert: string; readonly key: string };
  readonly accessKey: Key;
}

export class Application {
  /** Set it before the node is told to stop. */
  isStopping = false;
  private isWriting = true;
  private readonly host: string;
  private readonly setup: Setup;
  private readonly closers: (() => void)[] = [];
  private readonly writing: Promise<void>[] = [];
  /** The number of completed steps of each running writer. */
  private readonly rounds = new Map<string, number>();
  readonly sqs: SQS;

  constructor(host: string, setup: Setup) {
    const { ca, accessKey } = setup;
    this.host = host;
    this.setup = setup;
    this.sqs = new SQS({
      endpoint: `https://${host}:${ports["sqs-tls-port"]}`,
      region: "us-east-1",
      credentials: { accessKeyId: accessKey.id, secretAccessKey: accessKey.secret },
      requestHandler: { httpsAgent: new Agent({ ca, servername, keepAlive: true }) },
      useQueueUrlAsEndpoint: false,
      maxAttempts: 1,
    });
    this.closers.push(() => this.sqs.destroy());
  }

  readonly connect = async (): Promise<Redis> => {
    const client = new Redis({
      host: this.host,
      port: ports["tls-port"],
      tls: { ca: this.setup.ca, servername, ...this.setup.identity },
      protocol: 2,
      lazyConnect: true,
      enableOfflineQueue: false,
      retryStrategy: () => null,
    });
    client.on("error", (error) => this.report("connection", error));
    client.on("close", () => this.report("connection", "closed"));
    this.closers.push(() => client.disconnect());
    await client.connect();
    return client;
  };

  private readonly connectCaching = async () => {
    const address = { host: this.host, port: ports["tls-port"] };
    const client = createClient({
      socket: { ...address, tls: true, ca: this.setup.ca, servername, reconnectStrategy: false },
      ...login,
      RESP: 3,
      clientSideCache: {},
    });
    client.on("error", (error) => this.report("caching connection", error));
    this.closers.push(() => client.isOpen && client.destroy());
    return client.connect();
  };

  private readonly connectMixed = async (key: string): Promise<MixedClient> => {
    const to = { host: this.host, port: ports["tls-port"], ca: this.setup.ca, servername };
    const client = new MixedClient(connectTls(to), key);
    this.closers.push(() => client.close());
    await client.start(login.username, login.password);
    return client;
  };

  /** Null while the node is stopping. */
  async connectPlain(): Promise<Client | null> {
    if (this.isStopping) return null;
    const to = { host: this.host, port: ports["tls-port"], ca: this.setup.ca.join(""), servername };
    const client = await Client.open(to);
    await client.call("AUTH", login.username, login.password);
    return client;
  }

  async start(QueueUrl: string): Promise<void> {
    const { connect, connectCaching, connectMixed, sqs } = this;
    const site = {
      ledger: this.setup.ledger,
      sqs,
      QueueUrl,
      connect,
      connectCaching,
      connectMixed,
    };
    const open = (workload: Workload) => workload({ ...site, key: `app:${++lastKey}` });
    for (const [name, workload] of Object.entries(consumers))
      void this.repeat(name, await open(workload), false);
    for (const [name, workload] of Object.entries(writers))
      this.writing.push(this.repeat(name, await open(workload), true));
  }

  private async repeat(name: string, step: Awaited<ReturnType<Workload>>, isWriter: boolean) {
    try {
      for (let round = 0; this.isWriting || !isWriter; round++) {
        if (isWriter) this.rounds.set(name, round);
        await step(round);
        if (isWriter) await pause(stepPauseMs);
      }
    } catch (error) {
      this.report(name, error);
    }
    this.rounds.delete(name);
  }

  report(name: string, error: unknown): void {
    if (this.isStopping && connectionLost.test(String(error))) return;
    this.setup.disturbances.push(`${this.host}, ${name}: ${error}`);
  }

  /** @returns a function that names the writers which have not run a whole step since this call. */
  watchProgress(): () => string[] {
    const before = [...this.rounds];
    return () =>
      before.flatMap(([name, round]) => (Number(this.rounds.get(name)) < round + 2 ? [name] : []));
  }

  async stopWriting(): Promise<void> {
    this.isWriting = false;
    await Promise.all(this.writing);
  }

  close(): void {
    this.isStopping = true;
    for (const close of this.closers) close();
  }
}
