/**
 * Runs one command or one transaction, and returns a promise for its reply. Each call has a client
 * of its own, so calls that must run in order have to await each other. A caller that makes many
 * calls also has to wait while the engine is `busy`.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { outputGate } from "../../base/output-gate.ts";
import type { Reply } from "../../resp/reply.ts";
import { ReplyError, type Value, ValueReply } from "../../resp/values.ts";
import type { Args } from "../../state/commands/args.ts";
import { type CommandSpec, isWrite } from "../../state/commands/command.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { Client, CommandEngine, QueuedCommand, WatchToken } from "./engine-api.ts";

/**
 * Runs a data command. A read sees every write that was acknowledged before the call.
 * @param late - See `submit`.
 * @returns the reply; an error reply is a ReplyError.
 * @throws NODE_NOT_LEADER for a read on a node that does not lead.
 */
export async function call(
  engine: CommandEngine,
  spec: CommandSpec,
  db: number,
  args: Args,
  late?: () => Error,
): Promise<Value> {
  if (isWrite(spec)) return replyOf((client) => engine.write(client, spec, db, args), late);
  await mayRead(engine);
  return replyOf((client) => {
    engine.read(spec, db, args, client.reply);
    client.completed(1);
  });
}

/**
 * Runs commands as MULTI and EXEC do.
 * @returns their replies; null if a watched key has changed; a ReplyError if none has run.
 * @throws NODE_NOT_LEADER if all are reads, and the node does not lead.
 */
export async function callTransaction(
  engine: CommandEngine,
  commands: readonly QueuedCommand[],
  watches: readonly WatchToken[] = [],
): Promise<Value> {
  if (!commands.some(({ spec }) => isWrite(spec))) await mayRead(engine);
  return replyOf((client) => engine.exec(client, commands, watches));
}

/** Resolves once a read sees all acknowledged writes. @throws NODE_NOT_LEADER. */
export function mayRead(engine: CommandEngine): Promise<void> {
  const refused = (): Error => new StrongroomError("NODE_NOT_LEADER");
  const ask = (client: Client): void => {
    if (engine.mayRead(client)) client.readReady();
  };
  return submit(new ValueReply(false), ask, refused);
}

/** The same as `submit`, with the reply as a value. */
export async function replyOf(send: (client: Client) => void, late?: () => Error): Promise<Value> {
  const reply = new ValueReply(false);
  await submit(reply, send, late);
  return reply.take();
}

/** The text of an error reply; null for any other reply. */
export function errorIn(reply: Value): string | null {
  return reply instanceof ReplyError ? reply.message : null;
}

/**
 * Gives `send` a client for one request, and resolves when `reply` has the answer. A CommandError
 * of `send` becomes an error reply.
 * @param late - Makes the error for a log that does not answer in time. The write may still be
 *   executed then. Default: the result waits until the outcome is certain.
 */
export function submit(
  reply: Reply,
  send: (client: Client) => void,
  late?: () => Error,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const done = (): void => outputGate.deliver(resolve, (error) => reject(late?.() ?? error));
    const client = {
      reply,
      closed: false,
      hasDeferredReads: true,
      completed: done,
      readReady: done,
    };
    try {
      send(late === undefined ? client : { ...client, abandon: () => reject(late()) });
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      reply.error(error.message);
      resolve();
    }
  });
}
