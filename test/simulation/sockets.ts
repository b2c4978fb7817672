/**
 * Replaces `connect` and `createServer` of `node:tls` by sockets on the simulated network, so that
 * all of `src/servers/peers` runs. A handshake compares the pre-shared keys of both sides. Nothing
 * is encrypted. The name of an actor is that of its machine.
 * @module
 */
import { EventEmitter } from "node:events";
import { syncBuiltinESMExports } from "node:module";
import tls from "node:tls";
import { type Network, Pipe, packetBytes } from "./network.ts";
import type { Actor, World } from "./world.ts";

interface ClientOptions {
  readonly host: string;
  pskCallback(): { psk: Buffer; identity: string };
}

interface ServerOptions {
  pskCallback(socket: Socket, identity: string): Buffer | null;
}

interface Listener {
  readonly actor: Actor;
  readonly options: ServerOptions;
  readonly accept: (socket: Socket) => void;
}

const headerBytes = 60;

class Socket extends EventEmitter {
  private readonly world: World;
  readonly actor: Actor;
  private out: { readonly pipe: Pipe; readonly other: Socket } | null = null;
  destroyed = false;
  /** The same at both ends, and different for each connection. */
  session = 0;
  private readonly killed = (): void => this.destroy();

  constructor(world: World, actor: Actor) {
    super();
    this.world = world;
    this.actor = actor;
    actor.onKill.add(this.killed);
  }

  join(other: Socket, network: Network): void {
    const link = network.link(this.actor.name, other.actor.name);
    this.out = { pipe: new Pipe(link, other.actor), other };
    if (this.destroyed) this.send(0, () => other.destroy());
  }

  send(bytes: number, arrive: (other: Socket) => void): void {
    const { out } = this;
    out?.pipe.send(bytes + headerBytes, () => out.other.destroyed || arrive(out.other));
  }

  setNoDelay(): void {}

  exportKeyingMaterial(bytes: number, _label: string, context: Buffer): Buffer {
    return Buffer.alloc(bytes, `${this.session} ${context}`);
  }

  write(bytes: Buffer, written?: () => void): void {
    if (this.destroyed || this.actor.mayThrow()) return;
    this.world.record(bytes);
    for (let at = 0; at < bytes.length; at += 2 * packetBytes) {
      const piece = Buffer.from(bytes.subarray(at, at + 2 * packetBytes));
      this.send(piece.length, (other) => other.emit("data", piece));
    }
    if (written !== undefined) this.world.after(0, written, this.actor);
  }

  destroySoon(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.actor.onKill.delete(this.killed);
    this.send(0, (other) => other.destroy());
    this.world.after(0, () => this.emit("close"), this.actor);
  }

  destroy(error?: Error): void {
    if (this.destroyed) return;
    this.out?.pipe.discard();
    if (error !== undefined) this.world.after(0, () => this.emit("error", error), this.actor);
    this.destroySoon();
  }
}

/** @returns a function that brings the real sockets back. */
export function replaceSockets(world: World, network: Network): () => void {
  const listeners = new Map<string, Listener>();
  let sessions = 0;
  const createServer = (options: ServerOptions, accept: Listener["accept"]) => {
    const actor = world.current;
    return Object.assign(new EventEmitter(), {
      listen(_: unknown, done: () => void): void {
        listeners.set(actor.name, { actor, options, accept });
        world.after(0, done, actor);
      },
      close(done: () => void): void {
        listeners.delete(actor.name);
        world.after(0, done, actor);
      },
    });
  };
  const connect = ({ host, pskCallback }: ClientOptions): Socket => {
    const client = new Socket(world, world.current);
    const { name } = client.actor;
    const refuse = (reason: string): void =>
      new Pipe(network.link(host, name), client.actor).send(headerBytes, () =>
        client.destroy(new Error(reason)),
      );
    const shakeHands = ({ actor, options, accept }: Listener): void => {
      const server = new Socket(world, actor);
      const { psk, identity } = pskCallback();
      if (options.pskCallback(server, identity)?.equals(psk) !== true) {
        refuse("wrong key");
        return;
      }
      server.session = ++sessions;
      client.session = sessions;
      server.join(client, network);
      client.join(server, network);
      server.send(0, () => client.emit("secureConnect"));
      accept(server);
    };
    new Pipe(network.link(name, host), world.outside).send(headerBytes, () => {
      const listener = listeners.get(host);
      if (listener?.actor.alive !== true) refuse("ECONNREFUSED");
      else world.after(0, () => shakeHands(listener), listener.actor);
    });
    return client;
  };
  const real = { connect: tls.connect, createServer: tls.createServer };
  const install = (functions: object): void => {
    Object.assign(tls, functions);
    syncBuiltinESMExports();
  };
  install({ connect, createServer });
  return () => install(real);
}
