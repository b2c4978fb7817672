/**
 * Clients that run operations and record when each began and ended. Three clients share an object,
 * and use different nodes. They often move on to a new object, because checking a history takes
 * much longer with each unknown outcome.
 * @module
 */

import { setTimeout as delay } from "node:timers/promises";
import type { Choices } from "../differential/random.ts";
import { type Client, ServerError } from "../support/resp.ts";
import { connectTo } from "./cluster.ts";
import { finalRead, kinds, type Operation } from "./operations.ts";

/** Longer than the nodes look for a leader. */
const replyMsMax = 8000;
const objectMs = 4000;
const pauseMsMax = 20;
const clientsPerObject = 3;
/** Longer than a leader change takes. */
const notedMs = 5000;
const finalAttemptsMax = 30;

interface Row {
  readonly object: string;
  readonly client: number;
  readonly call: number;
  readonly return: number;
  readonly name: string;
  readonly args: readonly string[];
  readonly result: string;
}

/** After `unknown`, the connection is no longer usable. */
type Outcome = "done" | "refused" | "unknown" | { readonly movedTo: string };

interface ClientsOptions {
  readonly choices: Choices;
  /** Keys and values begin with it. */
  readonly marker: string;
  readonly hosts: readonly string[];
  readonly note: (text: string) => void;
}

/** Replaces the padding at the end of a value by its length. */
const brief = (value: string): string => value.replace(/~+$/, (padding) => `~${padding.length}`);
const nowUs = (): number => Math.round(performance.now() * 1000);

export class Clients {
  readonly counts = { succeeded: 0, refused: 0, unknown: 0 };
  /** Error replies, each with its number. */
  readonly errors = new Map<string, number>();
  longestPauseMs = 0;
  private readonly options: ClientsOptions;
  private readonly rows: Row[] = [];
  /** Kind by object. */
  private readonly objects = new Map<string, string>();
  private readonly beginUs = nowUs();
  private lastSuccessUs = this.beginUs;
  private operations = 0;
  private busy = true;
  private readonly running: Promise<void>[] = [];

  constructor(options: ClientsOptions) {
    this.options = options;
    for (const kind of Object.keys(kinds))
      for (let n = 0; n < clientsPerObject; n++) this.running.push(this.work(kind, n));
  }

  /** Runs operations of one kind until the end, each time through a node that answers. */
  private async work(kind: string, number: number): Promise<void> {
    const { choices, hosts, marker } = this.options;
    const { beginUs } = this;
    for (let node = number; this.busy; node++) {
      const host = hosts[node % hosts.length];
      let client = await this.connect(host);
      while (this.busy && client !== null) {
        const generation = Math.floor((nowUs() - beginUs) / 1000 / objectMs);
        const object = `{${marker}:${kind}:${beginUs}:${generation}}`;
        this.objects.set(object, kind);
        const value = `${marker}-${++this.operations}`;
        const operation = kinds[kind](object, value, choices);
        const outcome = await this.perform(client, number, object, operation);
        if (outcome === "unknown") break;
        if (typeof outcome === "object") {
          client.close();
          client = await this.connect(outcome.movedTo);
        }
        await delay(choices.below(pauseMsMax));
      }
      client?.close();
      await delay(50);
    }
  }

  private connect(host: string): Promise<Client | null> {
    return connectTo(host).catch(() => null);
  }

  private async perform(
    client: Client,
    number: number,
    object: string,
    operation: Operation,
  ): Promise<Outcome> {
    const { name } = operation;
    const args = operation.args.map(brief);
    const call = nowUs();
    const timer = setTimeout(() => client.close(), replyMsMax);
    try {
      const reply = await operation.run(client);
      const end = nowUs();
      if (reply === null) return "done";
      const result = brief(reply);
      this.counts.succeeded++;
      this.succeededAt(end);
      this.rows.push({ object, client: number, call, return: end, name, args, result });
      return "done";
    } catch (error) {
      if (error instanceof ServerError) {
        // An error reply promises that the operation has no effect, now or later.
        this.counts.refused++;
        const [, movedTo] = /^MOVED \d+ (.*):\d+$/.exec(error.message) ?? [];
        const text = movedTo === undefined ? error.message : "MOVED";
        this.errors.set(text, (this.errors.get(text) ?? 0) + 1);
        return movedTo === undefined ? "refused" : { movedTo };
      }
      this.counts.unknown++;
      if (!name.startsWith("get"))
        this.rows.push({ object, client: number, call, return: 0, name, args, result: "" });
      return "unknown";
    } finally {
      clearTimeout(timer);
    }
  }

  private succeededAt(us: number): void {
    const pauseMs = (us - this.lastSuccessUs) / 1000;
    this.lastSuccessUs = us;
    this.longestPauseMs = Math.max(this.longestPauseMs, pauseMs);
    if (pauseMs > notedMs) this.options.note(`no success for ${(pauseMs / 1000).toFixed(1)} s`);
  }

  async stop(): Promise<void> {
    this.busy = false;
    await Promise.all(this.running);
  }

  /**
   * Reads each object through each node.
   * @returns all operations, one JSON object per line.
   * @throws if no node serves an object.
   */
  async finalHistory(): Promise<string> {
    const { hosts } = this.options;
    const unread = new Set(this.objects.keys());
    this.lastSuccessUs = nowUs();
    for (let attempt = 1; unread.size > 0; attempt++) {
      if (attempt > finalAttemptsMax) throw new Error(`no node serves ${[...unread].join(", ")}`);
      if (attempt > 1) await delay(1000);
      for (const [number, host] of hosts.entries()) {
        const client = await connectTo(host);
        const reads = [...this.objects].map(async ([object, kind]) => {
          const outcome = await this.perform(client, number, object, finalRead(kind, object));
          if (outcome === "done") unread.delete(object);
        });
        await Promise.all(reads);
        client.close();
      }
    }
    return this.rows.map((row) => `${JSON.stringify(row)}\n`).join("");
  }
}
