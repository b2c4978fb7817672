/**
 * Runs one write as a client of its own. The library does so for blocking commands, because nothing
 * may follow them before their reply.
 * @module
 */

import { ReplyError, type Value, ValueReply } from "../../resp/values.ts";
import type { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { Engine } from "./engine-api.ts";

/** Resolves with the reply. @throws ReplyError for an error reply. */
export function writeAlone(
  engine: Engine,
  spec: CommandSpec,
  db: number,
  args: Args,
): Promise<Value> {
  return new Promise((resolve, reject) => {
    const reply = new ValueReply();
    const completed = (): void => {
      const value = reply.take();
      if (value instanceof ReplyError) reject(value);
      else resolve(value);
    };
    const client = { reply, closed: false, hasDeferredReads: true, completed, readReady() {} };
    try {
      engine.write(client, spec, db, args);
    } catch (error) {
      reject(error instanceof CommandError ? new ReplyError(error.message) : error);
    }
  });
}
