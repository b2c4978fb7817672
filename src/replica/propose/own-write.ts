/**
 * Proposes a write that no client sent, such as the one for CONFIG SET.
 * @module
 */
import { ValueReply } from "../../resp/values.ts";
import { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { rowsChanged } from "../../state/commands/server/change-rows.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { RowChange } from "../../state/keyspace/stored-rows.ts";
import { errorIn, submit } from "../api/call.ts";
import type { Proposer } from "./proposer.ts";

/** Resolves when the write is durable and applied, with its error reply or null. */
export async function writeOwn(
  proposer: Proposer,
  { code }: CommandSpec,
  args: Args,
): Promise<string | null> {
  proposer.requireSync();
  const reply = new ValueReply(false);
  await submit(reply, (client) => proposer.write(client, code, 0, args));
  return errorIn(reply.take());
}

/**
 * Changes text rows that all replicas share.
 * @returns false if nothing changed because a row did not have the expected value.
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
