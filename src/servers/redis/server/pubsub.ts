/**
 * Publish and subscribe within one process (redis.io, Pub/Sub). Messages are not stored.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import { globMatches } from "../../../state/commands/glob.ts";
import type { ClientConnection, PubSub, SubscriptionKind } from "../context.ts";

type Listeners = Map<string, Set<ClientConnection>>;

/** One message is compared with patterns until they and its channel have added up to this size. */
const matchedBytesMax = 64 << 20;

function latin1(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

/** Sends a message to all clients. @returns their number. */
function sendTo(clients: ReadonlySet<ClientConnection>, write: (out: Reply) => void): number {
  const all = [...clients];
  for (const client of all) {
    client.reply.unmuted(write);
    client.wake();
  }
  return all.length;
}

export class PubSubChannels implements PubSub {
  private readonly listeners: Record<SubscriptionKind, Listeners> = {
    channels: new Map(),
    patterns: new Map(),
    shardChannels: new Map(),
  };

  publish(channel: string, message: Buffer): number {
    let count = this.deliver("channels", "message", channel, message);
    if (this.listeners.patterns.size === 0) return count;
    const name = latin1(channel);
    let bytes = 0;
    for (const [pattern, clients] of this.listeners.patterns) {
      bytes += pattern.length + name.length;
      if (bytes > matchedBytesMax) break;
      if (!globMatches(latin1(pattern), name)) continue;
      count += sendTo(clients, (out) => {
        out.push(4);
        out.bulkText("pmessage");
        out.bulk(latin1(pattern));
        out.bulk(name);
        out.bulk(message);
      });
    }
    return count;
  }

  publishShard(channel: string, message: Buffer): number {
    return this.deliver("shardChannels", "smessage", channel, message);
  }

  private deliver(kind: SubscriptionKind, word: string, channel: string, message: Buffer): number {
    const clients = this.listeners[kind].get(channel);
    if (clients === undefined) return 0;
    return sendTo(clients, (out) => {
      out.push(3);
      out.bulkText(word);
      out.bulk(latin1(channel));
      out.bulk(message);
    });
  }

  subscribe(client: ClientConnection, kind: SubscriptionKind, name: string): void {
    client.session[kind].add(name);
    const clients = this.listeners[kind].get(name);
    if (clients === undefined) this.listeners[kind].set(name, new Set([client]));
    else clients.add(client);
  }

  unsubscribe(client: ClientConnection, kind: SubscriptionKind, name: string): void {
    client.session[kind].delete(name);
    const clients = this.listeners[kind].get(name);
    if (clients === undefined) return;
    clients.delete(client);
    if (clients.size === 0) this.listeners[kind].delete(name);
  }

  dropAll(client: ClientConnection): void {
    for (const kind of ["channels", "patterns", "shardChannels"] as const)
      for (const name of [...client.session[kind]]) this.unsubscribe(client, kind, name);
  }

  names(kind: SubscriptionKind): string[] {
    return [...this.listeners[kind].keys()];
  }

  count(kind: SubscriptionKind, name: string): number {
    return this.listeners[kind].get(name)?.size ?? 0;
  }

  get patternCount(): number {
    return this.listeners.patterns.size;
  }
}
