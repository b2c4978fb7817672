/**
 * A connection to this process's Redis server for one admin call. It has no socket, but otherwise
 * behaves like any other connection: ACL rules, the slow log and MONITOR apply to it, and a
 * follower relays its commands.
 * @module
 */

import { StrongroomError } from "../../../base/errors.ts";
import { outputGate } from "../../../base/output-gate.ts";
import { RequestWriter, type Word } from "../../../resp/requests.ts";
import type { User } from "../../../state/acl/user.ts";
import type { Connection } from "../../redis/connection/connection.ts";
import type { Transport } from "../../redis/connection-api.ts";
import type { RedisServer } from "../../redis/server/server.ts";
import { BoundedReplies, type Reply, type ReplyLimits } from "./replies.ts";

export class CallConnection implements Transport {
  readonly address: string;
  readonly localAddress = "admin:0";
  readonly unix = false;
  readonly fd = -1;
  readonly followsNoRedirection = true;
  readonly unsentBytes = 0;
  readonly sentMark = 0;
  isClosed = false;
  private readonly server: RedisServer;
  private readonly connection: Connection;
  private readonly replies: BoundedReplies;
  private wake = (): void => {};

  /** @param address - `HOST:PORT` of the caller. */
  constructor(server: RedisServer, user: User, address: string, limits: ReplyLimits) {
    this.server = server;
    this.address = address;
    this.replies = new BoundedReplies(limits);
    this.connection = server.add(this);
    Object.assign(this.connection.session, { user, authenticated: true, libName: "console" });
    this.connection.refresh();
  }

  /**
   * Sends commands, each of which must have exactly one reply. Calls must not overlap.
   * @throws DATA_OUTCOME_UNKNOWN if the connection is closed first.
   */
  async send(commands: readonly (readonly Word[])[]): Promise<Reply[]> {
    const writer = new RequestWriter();
    for (const words of commands) writer.add(words);
    const bytes = writer.take();
    this.connection.receive(bytes, 0, bytes.length);
    const { done } = this.replies;
    while (done.length < commands.length) {
      if (this.isClosed) throw new StrongroomError("DATA_OUTCOME_UNKNOWN");
      await new Promise<void>((resolve) => {
        this.wake = resolve;
      });
    }
    return done.splice(0);
  }

  /** The replies that have arrived without a command, such as the messages of a subscription. */
  takePushed(): ReturnType<BoundedReplies["take"]> {
    return this.replies.take();
  }

  flush(): void {
    outputGate.assertOpen();
    this.connection.writer.drain((chunk, from, to) => {
      this.replies.feed(chunk.buffer.subarray(from, to));
      this.server.buffers.give(chunk);
    });
    this.wake();
  }

  pause(): void {}

  resume(): void {}

  end(): void {
    this.connection.kill();
  }

  destroy(): void {
    this.isClosed = true;
    this.wake();
  }
}
