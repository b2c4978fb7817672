// A message: lines of MONITOR, separated by line feeds. The first one is empty, and confirms that
// the feed has started. The sender closes the stream without an error if the receiver is too slow.
/**
 * Carries the lines of MONITOR from the nodes that run the commands to a node whose client wants
 * them. Hazard: a feed slows its sender down, so it must end soon after the last such client.
 * @module
 */
import { liveOthers, type Member } from "../../storage/log/cluster-log.ts";
import type { MonitorFeed, ServerContext } from "../redis/context.ts";
import { actsAsOne } from "../redis/group-calls.ts";
import { monitoringClients, showOfOtherNode } from "../redis/monitor/monitor.ts";
import type { PeerLink } from "./link.ts";
import { type Service, serviceNumbers } from "./services.ts";
import type { PeerStream } from "./stream.ts";

const waitingBytesMax = 32 << 20;
/** How often feeds are opened to new nodes, or closed. MONITOR waits at most as long for them. */
const checkMs = 1000;
const nothing = Buffer.alloc(0);

/** Sends this node's lines to another node. */
export function monitorService(server: ServerContext): Service {
  return (_, stream) => {
    const lines: string[] = [];
    let bytes = 0;
    const closed = (): void => {
      server.monitors.delete(feed);
      server.updateProbe();
    };
    const writable = (): void => {
      if (bytes > waitingBytesMax) {
        stream.close();
        closed();
      } else if (lines.length > 0 && !stream.congested) {
        stream.send(Buffer.from(lines.splice(0).join("\n")));
        bytes = 0;
      }
    };
    const feed: MonitorFeed = (line) => {
      if (bytes > waitingBytesMax) return;
      bytes += line.length;
      if (lines.push(line) === 1 || bytes > waitingBytesMax) server.host.tick(writable);
    };
    server.monitors.add(feed);
    server.updateProbe();
    stream.send(nothing);
    return { message: () => {}, writable, closed };
  };
}

type Connect = (member: Member) => Promise<Pick<PeerLink, "open">>;

interface Feed {
  stream: PeerStream | null;
  readonly started: PromiseWithResolvers<void>;
}

/** Receives the other nodes' lines while a client of this node is running MONITOR. */
export class MonitorFeeds {
  private readonly server: ServerContext;
  private readonly connect: Connect;
  /** By node id. */
  private readonly feeds = new Map<string, Feed>();
  private isChecking = false;

  constructor(server: ServerContext, connect: Connect) {
    this.server = server;
    this.connect = connect;
  }

  /** Resolves once the responsive nodes are sending their lines. */
  start(): Promise<unknown> {
    const { view } = this.server.cluster!;
    for (const member of liveOthers(view))
      if (member.nodeId !== view.self.nodeId && !this.feeds.has(member.nodeId))
        void this.open(member);
    if (!this.isChecking) this.server.host.later(checkMs, () => this.check());
    this.isChecking = true;
    return Promise.all([...this.feeds.values()].map(({ started }) => started.promise));
  }

  private check(): void {
    const { server, feeds } = this;
    this.isChecking = false;
    for (const { started } of feeds.values()) started.resolve();
    if (actsAsOne(server) && server.clients.values().some(({ session }) => session.monitor)) {
      void this.start();
      return;
    }
    for (const { stream } of feeds.values()) stream?.close();
    feeds.clear();
  }

  private async open(member: Member): Promise<void> {
    const { server, feeds } = this;
    const feed: Feed = { stream: null, started: Promise.withResolvers() };
    feeds.set(member.nodeId, feed);
    const forget = (): void => {
      feeds.delete(member.nodeId);
      feed.started.resolve();
    };
    // The membership reports a node that cannot be reached.
    const link = await this.connect(member).catch(() => null);
    if (feeds.get(member.nodeId) !== feed) return;
    if (link === null) return forget();
    feed.stream = link.open(serviceNumbers.monitor, nothing, {
      message: (bytes) => {
        feed.stream?.consumed(bytes.length);
        if (bytes.length === 0) feed.started.resolve();
        else showOfOtherNode(server, bytes.toString().split("\n"));
      },
      closed: (error) => {
        forget();
        if (error === null) for (const client of monitoringClients(server)) client.kill();
      },
    });
  }
}
