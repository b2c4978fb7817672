/**
 * Runs commands for callers that want a promise. A write waits while the engine applies
 * backpressure, and a command whose records are on disk waits without blocking the main thread.
 * Each call has its own client, so calls that must run in order have to await each other.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { outputGate } from "../../base/output-gate.ts";
import type { Reply } from "../../resp/reply.ts";
import { ReplyError, type Value, ValueReply } from "../../resp/values.ts";
import { Args } from "../../state/commands/args.ts";
import { type CommandSpec, isWrite } from "../../state/commands/command.ts";
import { look } from "../../state/commands/look.ts";
import type { Database, Keyspace } from "../../state/keyspace/api.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import { discardReply } from "../../state/machine/discard.ts";
import type { Client, QueuedCommand } from "./client-api.ts";
import { DiskWait } from "./disk-wait.ts";
import type { CommandEngine } from "./engine-api.ts";
import type { WatchToken } from "./watch-api.ts";

export interface CallOptions {
  /** See `Client.userName`. */
  readonly userName?: string | undefined;
  /** See `Client.isCoordinated`. */
  readonly isCoordinated?: boolean;
  /** See `user` in `Engine.write`. */
  readonly user?: string | null;
  /**
   * Creates the error for a write whose outcome the log does not report in time. The write may
   * still be applied. By default, the call waits until the outcome is known.
   */
  readonly late?: () => Error;
  /**
   * Runs before the command is submitted, in the same tick, and again after every wait. It throws
   * to cancel the call. Use it for conditions that can change, such as the owner of a slot.
   */
  readonly check?: () => void;
  /**
   * Submits a write even while clients are paused (`EngineObserver.hold`). Used for the node's
   * internal writes.
   */
  readonly ignoresHolds?: boolean;
}

const noArgs = new Args();

/**
 * Runs a data command. A read sees every write that was acknowledged before the call.
 * @param args - Must stay valid until the call has ended.
 * @returns the reply; an error reply is a ReplyError.
 * @throws NODE_NOT_LEADER for a read on a node that is not the leader.
 */
export function call(
  engine: CommandEngine,
  spec: CommandSpec,
  db: number,
  args: Args,
  options: CallOptions = {},
): Promise<Value> {
  const writes = isWrite(spec);
  const { user = null } = options;
  return run(engine, writes, options, (client, wait) => {
    if (writes) {
      engine.write(client, spec, db, args, user, wait);
      return;
    }
    const outcome = engine.read(spec, db, args, client.reply, client, user, wait);
    if (outcome === "answered") client.completed(1);
  });
}

/**
 * Runs commands as MULTI and EXEC do.
 * @returns their replies; null if a watched key has changed; a ReplyError if none has run.
 * @throws NODE_NOT_LEADER if all commands are reads and the node is not the leader.
 */
export function callTransaction(
  engine: CommandEngine,
  commands: readonly QueuedCommand[],
  watches: readonly WatchToken[] = [],
  options: CallOptions = {},
): Promise<Value> {
  const writes = commands.some(({ spec }) => isWrite(spec));
  return run(engine, writes, options, (client, wait) =>
    engine.exec(client, commands, watches, wait),
  );
}

async function run(
  engine: CommandEngine,
  writes: boolean,
  options: CallOptions,
  send: (client: Client, wait: DiskWait) => void,
): Promise<Value> {
  if (!writes) await mayRead(engine);
  return attempting((wait, done, fail) => {
    options.check?.();
    if (writes && engine.deferIfBusy(wait.resume, options.ignoresHolds === true)) return;
    // An earlier attempt may have left a reply behind.
    const reply = new ValueReply(false);
    const answered = (): void => done(reply.take());
    sendOne(reply, (client) => send(client, wait), options, answered, fail);
  });
}

/** Runs `attempt` now, and again whenever its wait resumes, until it calls `done` or `fail`. */
function attempting<Result>(
  attempt: (wait: DiskWait, done: (result: Result) => void, fail: (error: unknown) => void) => void,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const resume = (): void => {
      try {
        if (wait.isInterrupted) throw new StrongroomError("NODE_NOT_LEADER", "its disk hangs");
        attempt(wait, resolve, reject);
      } catch (error) {
        reject(error);
      }
    };
    const wait = new DiskWait(resume);
    resume();
  });
}

/**
 * Reads the internal database, which holds the queues. It sees every write that was acknowledged
 * before the call.
 * @throws NODE_NOT_LEADER, and the errors of `readInternalLocally`.
 */
export async function readInternal<Result>(
  engine: CommandEngine,
  read: (db: Database) => Result,
): Promise<Result> {
  await mayRead(engine);
  return readInternalLocally(engine, read);
}

/**
 * Reads this node's copy of the internal database, which may be stale.
 * @param read - May run more than once, so it must have no side effects.
 * @throws CommandError: from `read`, for a corrupted record, or after a halt.
 */
export function readInternalLocally<Result>(
  engine: CommandEngine,
  read: (db: Database) => Result,
): Promise<Result> {
  return readLocally(engine, (keyspace) => read(keyspace.internal));
}

/** Like `readInternalLocally`, for all databases. */
export function readLocally<Result>(
  engine: Pick<CommandEngine, "read">,
  read: (keyspace: Keyspace) => Result,
): Promise<Result> {
  return attempting((wait, done) => {
    let result: Result | undefined;
    const spec = look(({ keyspace }) => {
      result = read(keyspace);
    });
    const outcome = engine.read(spec, 0, noArgs, discardReply, null, null, wait);
    if (outcome === "answered") done(result as Result);
  });
}

/** Resolves once a read sees all acknowledged writes. @throws NODE_NOT_LEADER. */
function mayRead(engine: CommandEngine): Promise<void> {
  const late = (): Error => new StrongroomError("NODE_NOT_LEADER");
  const ask = (client: Client): void => {
    if (engine.mayRead(client)) client.readReady();
  };
  return new Promise((resolve, reject) => sendOne(discardReply, ask, { late }, resolve, reject));
}

/** Returns the text of an error reply, or null for any other reply. */
export function errorIn(reply: Value): string | null {
  return reply instanceof ReplyError ? reply.message : null;
}

/** Returns the reply. @throws CommandError if it is an error reply. */
export function unlessError(reply: Value): Value {
  if (reply instanceof ReplyError) throw new CommandError(reply.message);
  return reply;
}

/**
 * Gives `send` a client for one request, and resolves when `reply` has the answer. It never waits
 * for backpressure or the disk, so it suits only code that bypasses the engine's commands.
 */
export function submit(reply: Reply, send: (client: Client) => void): Promise<void> {
  return new Promise((resolve, reject) => sendOne(reply, send, {}, resolve, reject));
}

/** Creates the client of one request. A CommandError from `send` becomes an error reply. */
function sendOne(
  reply: Reply,
  send: (client: Client) => void,
  { userName, isCoordinated = false, late }: CallOptions,
  done: () => void,
  fail: (error: unknown) => void,
): void {
  const completed = (): void => outputGate.deliver(done, (error) => fail(late?.() ?? error));
  const client = {
    reply,
    userName,
    isCoordinated,
    closed: false,
    hasDeferredReads: true,
    completed,
    readReady: completed,
  };
  try {
    send(late === undefined ? client : { ...client, abandon: () => fail(late()) });
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    reply.error(error.message);
    done();
  }
}
