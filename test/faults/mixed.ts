/**
 * Runs a `MixedClient` on each node during the faults. They may close its connection or refuse its
 * commands, but everything that it receives must be right.
 * @module
 */
import { connect } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { MixedClient, WrongReply } from "../support/mixed-client.ts";
import { clientPort, connectTo, password } from "./cluster.ts";

const stepMsMax = 15_000;
const pauseMs = 1000;
/** The disks are small, and each start writes a megabyte. */
const restartMs = 3000;

export class MixedClients {
  readonly wrong: string[] = [];
  private steps = 0;
  private readonly stopping = new AbortController();
  private readonly running: Promise<void>[];

  /** @param marker - Keys and values begin with it. */
  constructor(hosts: readonly string[], marker: string) {
    this.running = hosts.map((host) => this.work(host, `{${marker}:mixed:${host}}`));
  }

  private async work(host: string, prefix: string): Promise<void> {
    const { signal } = this.stopping;
    while (!signal.aborted) {
      await this.runSession(host, prefix).catch((error) => {
        if (error instanceof WrongReply) this.wrong.push(`${host}: ${error.message}`);
      });
      await delay(restartMs, null, { signal }).catch(() => {});
    }
  }

  private async runSession(host: string, key: string): Promise<void> {
    const publisher = await connectTo(host);
    const client = new MixedClient(connect({ host, port: clientPort }), key);
    const timer = setTimeout(() => client.close(), stepMsMax);
    try {
      await client.start("default", password);
      for (; !this.stopping.signal.aborted; this.steps++) {
        timer.refresh();
        await client.step((channel, message) => publisher.call("PUBLISH", channel, message));
        await delay(pauseMs);
      }
    } finally {
      clearTimeout(timer);
      client.close();
      publisher.close();
    }
  }

  /** @returns the number of pipelines that were answered correctly. */
  async stop(): Promise<number> {
    this.stopping.abort();
    await Promise.all(this.running);
    return this.steps;
  }
}
