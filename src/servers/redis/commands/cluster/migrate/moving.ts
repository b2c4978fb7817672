/**
 * Moves keys for MIGRATE: DUMP here, RESTORE on the target, then DEL here, through the log. Hazard:
 * a write between DUMP and DEL would be lost. The DEL therefore runs only if the key has not
 * changed, as after WATCH. Keys that have changed are sent again while all writes on this node are
 * paused, which Redis does from the start.
 * @module
 */

import { callTransaction } from "../../../../../replica/api/call.ts";
import type { WatchToken } from "../../../../../replica/api/watch-api.ts";
import type { Word } from "../../../../../resp/requests.ts";
import { ReplyError, type Value, ValueReply } from "../../../../../resp/values.ts";
import { Args } from "../../../../../state/commands/args.ts";
import type { CommandSpec } from "../../../../../state/commands/command.ts";
import { del } from "../../../../../state/commands/keys/del.ts";
import { dump } from "../../../../../state/commands/keys/dump.ts";
import { pexpiretime } from "../../../../../state/commands/keys/pexpiretime.ts";
import { decodeTimedHash } from "../../../../../state/commands/rdb/loading.ts";
import { olderPayload } from "../../../../../state/commands/rdb/older.ts";
import { timedHashPayload } from "../../../../../state/commands/rdb/timed-hash.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import type { ServerContext } from "../../../context.ts";
import type { MigrateRequest } from "./arguments.ts";
import type { MigrateTarget } from "./target.ts";

/** Size in bytes at which the collected payloads are sent. */
const partBytesMax = 1 << 20;
/** Later rounds pause writes, so only writes that were already in flight can interfere. */
const roundsMax = 5;

interface Sent {
  readonly key: Buffer;
  readonly token: WatchToken;
  readonly command: readonly Word[];
}

/** Runs a read-only data command. */
export function readValue(server: ServerContext, spec: unknown, db: number, args: Args): Value {
  const reply = new ValueReply(false);
  server.engine.read(spec as CommandSpec, db, args, reply);
  return reply.take();
}

/**
 * The RESTORE in an alternative format: Redis 7.0's, or Valkey's for a hash with field expiries.
 * Null if there is none.
 */
function inOtherForm(command: readonly Word[]): Word[] | null {
  if (command[0] !== "RESTORE") return null;
  const older = olderPayload(command[3] as Buffer);
  if (older !== null) return command.with(3, older);
  const hash = decodeTimedHash(command[3] as Buffer);
  if (hash === null) return null;
  return command.with(3, timedHashPayload(hash, false, "valkey"));
}

export class KeyMover {
  private readonly server: ServerContext;
  private readonly db: number;
  private readonly request: MigrateRequest;
  private readonly target: MigrateTarget;
  private error: CommandError | null = null;

  constructor(server: ServerContext, db: number, request: MigrateRequest, target: MigrateTarget) {
    this.server = server;
    this.db = db;
    this.request = request;
    this.target = target;
  }

  /** @throws CommandError, but only after moving all keys that can be moved. */
  async run(): Promise<void> {
    let left = await this.round(this.request.keys, false);
    if (left.length > 0) {
      const release = this.server.pause.hold("writes");
      try {
        for (let n = 1; left.length > 0 && n < roundsMax; n++) left = await this.round(left, true);
      } finally {
        release();
      }
    }
    if (this.error !== null) throw this.error;
    if (left.length > 0)
      throw new CommandError(
        "ERR the keys changed while they were moved; they are still here and also on the target",
      );
  }

  /**
   * @param again - True if the target has old copies. @returns the keys that changed in the
   *   meantime.
   */
  private async round(keys: readonly Buffer[], again: boolean): Promise<Buffer[]> {
    const changed: Buffer[] = [];
    let part: Sent[] = [];
    let bytes = 0;
    for (const key of keys) {
      const sent = this.prepare(key, again);
      if (sent === null) continue;
      part.push(sent);
      bytes += sent.command.reduce((sum, word) => sum + word.length, 0);
      if (bytes < partBytesMax) continue;
      changed.push(...(await this.move(part)));
      part = [];
      bytes = 0;
    }
    if (part.length > 0) changed.push(...(await this.move(part)));
    return changed;
  }

  /** Returns null if the key does not exist and the target needs no command. */
  private prepare(key: Buffer, again: boolean): Sent | null {
    const { server, db } = this;
    const token = server.engine.watch(db, key, "record");
    const payload = readValue(server, dump, db, Args.of(key)) as Buffer | null;
    if (payload === null) return again ? { key, token, command: ["DEL", key] } : null;
    const expireAt = readValue(server, pexpiretime, db, Args.of(key)) as number;
    const left = Math.max(1, expireAt - server.engine.timeMs);
    const command: Word[] = ["RESTORE", key, expireAt < 0 ? "0" : String(left), payload];
    if (again || this.request.replaces) command.push("REPLACE");
    return { key, token, command };
  }

  /**
   * Retries in an alternative format if the target rejects a value's format. @returns the errors.
   */
  private async send(part: readonly Sent[]): Promise<(CommandError | null)[]> {
    const errors = await this.target.send(part.map(({ command }) => command));
    const again = part.flatMap(({ command }, n) => {
      const isUnknown = /payload version|Bad data format/.test(errors[n]?.message ?? "");
      const words = isUnknown ? inOtherForm(command) : null;
      return words === null ? [] : [{ words, n }];
    });
    if (again.length === 0) return errors;
    const later = await this.target.send(again.map(({ words }) => words));
    for (const [at, { n }] of again.entries()) errors[n] = later[at];
    return errors;
  }

  /** @returns the keys that changed. */
  private async move(part: readonly Sent[]): Promise<Buffer[]> {
    const errors = await this.send(part);
    this.error ??= errors.find((error) => error !== null) ?? null;
    if (this.request.copies) return [];
    const restored = part.filter((_, n) => errors[n] === null);
    const deleted = await Promise.all(restored.map((sent) => this.delete(sent)));
    return restored.filter((_, n) => !deleted[n]).map(({ key }) => key);
  }

  /** @returns false if the key has changed, in which case it was not deleted. */
  private async delete({ key, token }: Sent): Promise<boolean> {
    const command = { spec: del as CommandSpec, db: this.db, args: Args.of(key), local: null };
    // After a pause, the key may belong to another group, where it would not be deleted.
    const options = { ignoresHolds: true };
    const result = await callTransaction(this.server.engine, [command], [token], options);
    const error = Array.isArray(result) ? result[0] : result;
    if (error instanceof ReplyError) throw new CommandError(error.message);
    return result !== null;
  }
}
