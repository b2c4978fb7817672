/**
 * Proposes a write that no client sent, such as that of CONFIG SET.
 * @module
 */
import { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { rowsChanged } from "../../state/commands/server/change-rows.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { RowChange } from "../../state/keyspace/stored-rows.ts";
import { discardReply } from "../../state/machine/discard.ts";
import type { Client } from "../api/engine-api.ts";
import type { Proposer } from "./proposer.ts";

/** Resolves when the write is durable and applied, with its error reply or null. */
export function writeOwn(
  proposer: Proposer,
  { code }: CommandSpec,
  args: Args,
): Promise<string | null> {
  return submitOwn((client) => proposer.write(client, code, 0, args));
}

/**
 * The same for any way to submit a write.
 * @param late - Makes the error for a log that does not answer in time. The write may still be
 *   executed then. Default: the result waits until the outcome is certain.
 */
export function submitOwn(
  submit: (client: Client) => void,
  late?: () => Error,
): Promise<string | null> {
  return new Promise((resolve, reject) => {
    let refusal: string | null = null;
    const error = (text: string): void => {
      refusal = text;
    };
    submit({
      reply: { ...discardReply, error },
      closed: false,
      hasDeferredReads: false,
      completed: () => resolve(refusal),
      readReady: () => {},
      ...(late === undefined ? {} : { abandon: () => reject(late()) }),
    });
  });
}

/**
 * Changes rows of text that all replicas share.
 * @returns false if nothing changed, because a row had another text than expected.
 * @throws CommandError if the node does not accept writes.
 */
export async function writeRows(
  proposer: Proposer,
  spec: CommandSpec<readonly RowChange[]>,
  changes: readonly RowChange[],
): Promise<boolean> {
  const words = changes.flatMap(({ name, from, to }) => [name, from, to]);
  const args = Args.from(words.map((word) => Buffer.from(word, "latin1")));
  const refusal = await writeOwn(proposer, spec as CommandSpec, args);
  if (refusal !== null && refusal !== rowsChanged) throw new CommandError(refusal);
  return refusal === null;
}
