/**
 * The rules that all batch actions share. A batch is one write, but its entries fail individually.
 * @module
 */
import { missingText, SqsError } from "../errors.ts";
import type { Result } from "../protocol/protocols.ts";

const entriesMax = 10;

/** The result of one entry. */
export type Outcome = Result | SqsError;

/**
 * @param name - An entry's name in the Query protocol. @throws errors that apply to the whole
 *   batch.
 */
export function checkBatch<Entry extends { readonly Id?: string }>(
  entries: readonly Entry[] = [],
  name: string,
): readonly Entry[] {
  const { length } = entries;
  if (length === 0)
    throw new SqsError("EmptyBatchRequest", `There should be at least one ${name} in the request.`);
  if (length > entriesMax) {
    const text =
      `Maximum number of entries per request are ${entriesMax}. You have ` + `sent ${length}.`;
    throw new SqsError("TooManyEntriesInBatchRequest", text);
  }
  for (const [n, { Id }] of entries.entries()) {
    if (Id === undefined)
      throw new SqsError("MissingParameter", missingText(`${name}.${n + 1}.Id`));
    if (!/^[\w-]{1,80}$/.test(Id))
      throw new SqsError(
        "InvalidBatchEntryId",
        "A batch entry id can only contain alphanumeric characters, hyphens and underscores. It " +
          "can be at most 80 letters long.",
      );
    if (entries.findIndex((other) => other.Id === Id) < n)
      throw new SqsError("BatchEntryIdsNotDistinct", `Id ${Id} repeated.`);
  }
  return entries;
}

/**
 * Checks each entry, and writes the valid ones together.
 * @param write - Returns one outcome for each of its entries. It is called even if there are none.
 */
export async function runEntries<Entry, Checked>(
  entries: readonly Entry[],
  check: (entry: Entry) => Checked,
  write: (valid: readonly Checked[]) => Promise<readonly Outcome[]>,
): Promise<Outcome[]> {
  const valid: Checked[] = [];
  const refusals = entries.map((entry) => {
    try {
      valid.push(check(entry));
      return null;
    } catch (error) {
      if (error instanceof SqsError) return error;
      throw error;
    }
  });
  const outcomes = await write(valid);
  let next = 0;
  return refusals.map((refusal) => refusal ?? outcomes[next++]);
}

/** The result of an action with one entry. @throws its error. */
export function onlyResult([outcome]: readonly Outcome[]): Result {
  if (outcome instanceof SqsError) throw outcome;
  return outcome;
}

export function batchResult(
  entries: readonly { readonly Id?: string }[],
  outcomes: readonly Outcome[],
): Result {
  const Successful: object[] = [];
  const Failed: object[] = [];
  for (const [n, outcome] of outcomes.entries()) {
    const { Id } = entries[n];
    if (outcome instanceof SqsError)
      Failed.push({ Id, SenderFault: true, Code: outcome.queryCode, Message: outcome.message });
    else Successful.push({ Id, ...outcome });
  }
  return { Successful, Failed };
}
