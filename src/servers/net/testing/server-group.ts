/**
 * For tests in virtual time: three whole nodes, each with its Redis server and its connections to
 * the others, but without sockets.
 * @module
 */
import { expect, onTestFinished } from "vitest";
import { closeAll, leaderOf, TestCluster } from "../../../cluster/testing/nodes.ts";
import type { TestNode } from "../../../node/testing/harness.ts";
import { until } from "../../../platform/testing/wait.ts";
import { commands } from "../../../state/commands/table.ts";
import type { ClusterRoot } from "../../../storage/log/cluster-log.ts";
import { ClusterConnections } from "../../peers/cluster.ts";
import { MemoryLinks } from "../../peers/testing/memory-links.ts";
import type { Connection } from "../../redis/connection/connection.ts";
import { RedisServer } from "../../redis/server/server.ts";
import { FakeTransport } from "../../redis/testing/fake.ts";
import type { MessageClient } from "../../redis/testing/message-check.ts";
import { nodeHost } from "../host.ts";

const host = nodeHost((error) => expect.unreachable(String(error)));
const names = ["a", "b", "c"];
const incomplete = Symbol("incomplete");

/** A client in either protocol. The strings in its replies must not contain line breaks. */
export class MemoryClient extends FakeTransport implements MessageClient {
  readonly followsNoRedirection = true;
  /** The texts of Pub/Sub messages, and `invalidate` for each invalidation. */
  readonly pushes: string[] = [];
  onMessage: MessageClient["onMessage"] = (message) => void this.pushes.push(message);
  private readonly waiting: PromiseWithResolvers<unknown>[] = [];
  private lines: string[] = [];
  private at = 0;

  sendAll(all: readonly (readonly (string | number)[])[]): Promise<unknown>[] {
    const bulk = (word: string | number) => `$${String(word).length}\r\n${word}\r\n`;
    const bytes = Buffer.from(
      all.map((one) => `*${one.length}\r\n${one.map(bulk).join("")}`).join(""),
      "latin1",
    );
    const replies = all.map(() => Promise.withResolvers<unknown>());
    for (const reply of replies) reply.promise.catch(() => {});
    this.waiting.push(...replies);
    if (this.destroyed) this.destroy();
    else this.connection?.receive(bytes, 0, bytes.length);
    return replies.map(({ promise }) => promise);
  }

  /** Sends commands separated by semicolons. @returns their replies as text, or "closed". */
  async call(text: string): Promise<string> {
    const replies = this.sendAll(text.split("; ").map((command) => command.split(" ")));
    const show = (reply: unknown) => (reply instanceof Error ? reply.message.split(" ")[0] : reply);
    return Promise.all(replies).then(
      (all) => all.flat().map(show).map(String).join(" "),
      () => "closed",
    );
  }

  override flush(): void {
    super.flush();
    const rest = this.lines.pop() ?? "";
    this.lines = this.lines.concat((rest + this.sent()).split("\r\n"));
    for (;;) {
      const start = this.at;
      const value = this.parse();
      if (value !== incomplete) this.dispatch(value);
      else {
        this.lines = this.lines.slice(start);
        this.at = 0;
        return;
      }
    }
  }

  private parse(): unknown {
    if (this.at >= this.lines.length - 1) return incomplete;
    const [type, text] = [this.lines[this.at][0], this.lines[this.at++].slice(1)];
    if (type === "_" || text === "-1") return null;
    if (type === "-") return new Error(text);
    if (type === "$" || type === "=")
      return this.at < this.lines.length - 1 ? this.lines[this.at++] : incomplete;
    if (!"*>%~".includes(type)) return text;
    const items = Array.from({ length: Number(text) * (type === "%" ? 2 : 1) }, () => this.parse());
    return items.includes(incomplete) ? incomplete : items;
  }

  private dispatch(value: unknown): void {
    const kind = Array.isArray(value) ? value[0] : "";
    if (kind === "invalidate") this.pushes.push(kind);
    else if (/^[ps]?message$/.test(kind)) this.onMessage?.(String((value as unknown[]).at(-1)));
    else this.waiting.shift()?.resolve(value);
  }

  override end(): void {
    this.close();
  }

  override destroy(): void {
    super.destroy();
    for (const reply of this.waiting.splice(0)) reply.reject(new Error("closed"));
  }

  close(): void {
    this.connection?.kill();
  }
}

export class ServerGroup {
  readonly cluster = new TestCluster();
  readonly links = new MemoryLinks(this.cluster.peers.unreachable);
  readonly nodes: TestNode[] = [];
  readonly servers: RedisServer[] = [];
  readonly connections: ClusterConnections[] = [];
  /** For each node, what it awaits before it applies another node's entry. */
  readonly entryDelays = names.map(() => async (): Promise<unknown> => null);
  /** If set, what a leader awaits before it learns that an entry has been committed. */
  commitDelay: (() => Promise<unknown>) | null = null;

  /** The first node is the leader. */
  static async open<Group extends ServerGroup>(this: new () => Group): Promise<Group> {
    const group = new this();
    onTestFinished(() => group.close());
    for (const number of names.keys()) await group.start(number);
    return group;
  }

  async start(number: number): Promise<void> {
    const { cluster } = this;
    const name = names[number];
    const parts = cluster.slowParts(name, 0, async () => void (await this.entryDelays[number]()));
    this.delayCommits(parts.root);
    this.nodes[number] = await cluster.open(name, { flushBytes: 1 << 20 }, { cluster: parts });
    const { engine, cluster: view } = this.nodes[number].node;
    const access = new ClusterConnections(this.links.at(name), view!);
    this.servers[number] = new RedisServer({
      engine,
      cluster: access,
      host,
      commands,
      settings: {},
    });
    this.connections[number] = access;
    access.serve(this.servers[number]);
  }

  private delayCommits(root: ClusterRoot): void {
    const openLog = root.openLog.bind(root);
    root.openLog = async (...all) => {
      const log = await openLog(...all);
      const append = log.append.bind(log);
      let inOrder: Promise<unknown> = Promise.resolve();
      log.append = (entry, done) =>
        append(entry, (...outcome) => {
          if (this.commitDelay === null) done(...outcome);
          else inOrder = inOrder.then(this.commitDelay).then(() => done(...outcome));
        });
      return log;
    };
  }

  connect(number: number): MemoryClient {
    const client = new MemoryClient();
    client.connection = this.servers[number].connect(client) as Connection;
    return client;
  }

  /** Connects a client, and expects no error in the replies to these commands. */
  async clientWith(number: number, text: string): Promise<MemoryClient> {
    const client = this.connect(number);
    expect(await client.call(text)).not.toMatch(/closed|ERR|CLUSTERDOWN/);
    return client;
  }

  async handOver(to: number): Promise<void> {
    this.cluster.group.mayLead = (nodeId) => nodeId === names[to];
    await (await leaderOf(this.nodes)).node.cluster?.resign();
    await until(() => this.nodes[to].node.cluster?.isRegisteredLeader === true);
  }

  /** Interrupts a node's links to the others. @returns a function that restores them. */
  isolate(number: number): () => void {
    const { unreachable } = this.cluster.peers;
    unreachable.add(names[number]);
    return () => void unreachable.delete(names[number]);
  }

  /** Ends a node as SIGKILL does. Another node takes over if it was the leader. */
  async kill(number: number): Promise<void> {
    const reconnect = this.isolate(number);
    this.cluster.group.mayLead = (nodeId) => nodeId !== names[number];
    this.links.reset(names[number]);
    this.connections[number].close();
    this.servers[number].close();
    await this.cluster.kill(this.nodes[number]);
    reconnect();
  }

  private async close(): Promise<void> {
    for (const one of [...this.connections, ...this.servers]) one.close();
    this.links.close();
    await closeAll(this.nodes);
  }
}
