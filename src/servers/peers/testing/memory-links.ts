/**
 * For tests: the streams between the servers of several nodes, without sockets. Like TCP, a link
 * keeps its frames while it is interrupted, and it ends if that lasts for too long.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { PeerLink } from "../link.ts";
import type { PeerConnections } from "../network.ts";
import type { Service } from "../services.ts";
import { SilenceWatch } from "../silence.ts";
import { PeerStream, type StreamEvents } from "../stream.ts";

const silenceMsMax = 4000;
const lost = new StrongroomError("PEER_UNREACHABLE", "the connection was closed");

class MemoryLink {
  readonly ends: readonly [string, string];
  readonly streams = new Set<PeerStream>();
  private readonly all: MemoryLinks;
  private frames: (() => void)[] = [];
  private silentMs = 0;
  private isLost = false;
  private readonly silence = new SilenceWatch(() => this.push(() => {}));

  constructor(all: MemoryLinks, from: string, to: string) {
    this.all = all;
    this.ends = [from, to];
  }

  open(service: number, request: Uint8Array, events: StreamEvents): PeerStream {
    const end = (other: () => PeerStream): PeerStream => {
      const send = (type: number, _: number, ...parts: readonly Uint8Array[]): void => {
        const bytes = Buffer.concat(parts);
        this.push(() => this.streams.has(other()) && other().receive(type, bytes));
      };
      const forget = (): void => void this.streams.delete(stream);
      const stream: PeerStream = new PeerStream({ send, forget, silence: this.silence }, 1);
      this.streams.add(stream);
      return stream;
    };
    const near: PeerStream = Object.assign(
      end(() => far),
      { events },
    );
    const far: PeerStream = end(() => near);
    const bytes = Buffer.from(request);
    this.push(() => {
      const serve = this.all.services.get(`${this.ends[1]} ${service}`);
      if (serve === undefined) far.close(lost);
      else far.events = serve(bytes, far);
    });
    if (this.isLost) queueMicrotask(() => near.end(lost));
    return near;
  }

  private push(frame: () => unknown): void {
    if (!this.isLost && this.frames.push(frame) === 1) setTimeout(this.pass, this.all.delayMs());
  }

  private readonly pass = (): void => {
    if (this.all.isCut(...this.ends)) {
      if (!this.isLost) setTimeout(this.pass, 20);
      return;
    }
    this.silence.heard();
    for (const frame of this.frames.splice(0)) if (!this.isLost) frame();
  };

  check(stepMs: number): void {
    this.silentMs = this.all.isCut(...this.ends) ? this.silentMs + stepMs : 0;
    if (this.silentMs >= silenceMsMax) this.end();
  }

  end(): void {
    this.isLost = true;
    this.silence.stop();
    this.all.links.delete(this.ends.join());
    for (const stream of [...this.streams]) stream.end(lost);
  }
}

export class MemoryLinks {
  /** By node id and service number. */
  readonly services = new Map<string, Service>();
  readonly links = new Map<string, MemoryLink>();
  delayMs = (): number => 0;
  private readonly unreachable: ReadonlySet<string>;
  private readonly timer = setInterval(() => {
    for (const link of this.links.values()) link.check(500);
  }, 500);

  /** @param unreachable - The ids of the nodes that are cut off. */
  constructor(unreachable: ReadonlySet<string>) {
    this.unreachable = unreachable;
  }

  isCut(one: string, other: string): boolean {
    return this.unreachable.has(one) || this.unreachable.has(other);
  }

  at(from: string): Pick<PeerConnections, "serve" | "linkTo" | "isBusy"> {
    return {
      isBusy: () => false,
      serve: (number, service) => void this.services.set(`${from} ${number}`, service),
      linkTo: async ({ nodeId: to }) => {
        if (this.isCut(from, to)) throw lost;
        const link = this.links.getOrInsertComputed(
          `${from},${to}`,
          () => new MemoryLink(this, from, to),
        );
        return link as unknown as PeerLink;
      },
    };
  }

  /** Ends the links of a node at once, and discards the frames in flight. */
  reset(nodeId: string): void {
    for (const link of this.links.values()) if (link.ends.includes(nodeId)) link.end();
  }

  close(): void {
    clearInterval(this.timer);
    for (const link of this.links.values()) link.end();
  }
}
