/**
 * The links between simulated machines, and connections over them that behave like TCP: messages
 * keep their order, a lost packet delays all later ones, a cut link holds them back, and the
 * connections of a slow link share its bandwidth.
 * @module
 */
import type { Actor, World } from "./world.ts";

/** The connections of a slow link take turns after this many bytes. */
export const packetBytes = 4096;
const retransmissionMs = 200;

interface Message {
  bytesLeft: number;
  readonly arrive: () => void;
}

/** One direction between two machines. */
export class Link {
  latencyMs = 0.3;
  bytesPerMs = Number.POSITIVE_INFINITY;
  /** Share of the messages that have to be sent again. */
  loss = 0;
  isCut = false;
  readonly world: World;
  private readonly waiting = new Set<Pipe>();
  private isBusy = false;

  constructor(world: World) {
    this.world = world;
  }

  heal(): void {
    Object.assign(this, { latencyMs: 0.3, bytesPerMs: Infinity, loss: 0, isCut: false });
    this.transmit();
  }

  offer(pipe: Pipe): void {
    this.waiting.add(pipe);
    this.transmit();
  }

  private transmit(): void {
    for (const pipe of this.waiting) {
      if (this.isCut || this.isBusy) return;
      this.waiting.delete(pipe);
      if (this.bytesPerMs === Infinity) while (pipe.queue.length > 0) pipe.pass();
      else if (pipe.queue.length > 0) this.transmitPacket(pipe);
    }
  }

  private transmitPacket(pipe: Pipe): void {
    const [message] = pipe.queue;
    const bytes = Math.min(message.bytesLeft, packetBytes);
    this.isBusy = true;
    this.world.after(bytes / this.bytesPerMs, () => {
      this.isBusy = false;
      message.bytesLeft -= bytes;
      if (message.bytesLeft === 0 && pipe.queue.length > 0) pipe.pass();
      this.waiting.delete(pipe);
      this.offer(pipe);
    });
  }
}

/** One direction of a connection. */
export class Pipe {
  queue: Message[] = [];
  private readonly link: Link;
  private readonly receiver: Actor;
  private arrivalMs = 0;

  constructor(link: Link, receiver: Actor) {
    this.link = link;
    this.receiver = receiver;
  }

  send(bytes: number, arrive: () => void): void {
    this.queue.push({ bytesLeft: bytes, arrive });
    this.link.offer(this);
  }

  /** The first message has left the sender. It arrives, even if the connection ends now. */
  pass(): void {
    const { world, latencyMs, loss } = this.link;
    const { arrive } = this.queue.shift() as Message;
    let ms = latencyMs * world.between(0.5, 1.5);
    for (let wait = retransmissionMs; loss > 0 && world.chance() < loss; wait *= 2) ms += wait;
    this.arrivalMs = Math.max(this.arrivalMs + 0.001, world.nowMs + ms);
    world.after(this.arrivalMs - world.nowMs, arrive, this.receiver);
  }

  /** Drops the messages that have not left the sender. */
  discard(): void {
    this.queue = [];
  }
}

export class Network {
  private readonly world: World;
  private readonly links = new Map<string, Link>();

  constructor(world: World) {
    this.world = world;
  }

  link(from: string, to: string): Link {
    const link = this.links.get(`${from} ${to}`) ?? new Link(this.world);
    this.links.set(`${from} ${to}`, link);
    return link;
  }

  heal(): void {
    for (const link of this.links.values()) link.heal();
  }
}
