/**
 * DeleteMessage, ChangeMessageVisibility, and their batches.
 * @module
 */
import type { Value } from "../../../resp/values.ts";
import {
  changeVisibility,
  visibilitySecondsMax,
} from "../../../state/commands/queues/change-visibility.ts";
import { deleteMessages } from "../../../state/commands/queues/delete.ts";
import type { ReceiptRefusal } from "../../../state/commands/queues/receipts.ts";
import { action, type Call } from "../call.ts";
import { invalidValue, required, within } from "../errors.ts";
import { receiptOf } from "../handles.ts";
import { integer, list, structure, text } from "../protocol/shapes.ts";
import { batchResult, checkBatch, type Outcome, onlyResult, runEntries } from "./batch.ts";

interface Entry {
  readonly ReceiptHandle?: string;
  readonly VisibilityTimeout?: number;
}

const reasons: Readonly<Record<ReceiptRefusal, string>> = {
  gone: "Message does not exist or is not available for visibility timeout change.",
  expired: "The receipt handle has expired.",
  long:
    "Total VisibilityTimeout for the message is beyond the limit " +
    `[${visibilitySecondsMax} seconds]`,
};

function checked(name: string, entry: Entry) {
  const handle = required(entry.ReceiptHandle, "ReceiptHandle");
  const seconds = within(entry.VisibilityTimeout, "VisibilityTimeout", 0, visibilitySecondsMax);
  return { ...receiptOf(name, handle), handle, visibilityMs: 1000 * (seconds ?? 0) };
}

function outcomesOf(valid: readonly ReturnType<typeof checked>[], reply: Value): Outcome[] {
  return (reply as (ReceiptRefusal | null)[]).map((refusal, n) => {
    if (refusal === null) return undefined;
    return refusal === "long"
      ? invalidValue("VisibilityTimeout", valid[n].visibilityMs / 1000, reasons.long)
      : invalidValue("ReceiptHandle", valid[n].handle, reasons[refusal]);
  });
}

/** Without a valid entry there is no write, but the queue must still exist. */
const nothingValid = (call: Call, name: string): Promise<Outcome[]> => call.read(name, () => []);

function remove(call: Call, name: string, entries: readonly Entry[]): Promise<Outcome[]> {
  const { polling, counts } = call.parts;
  return runEntries(
    entries,
    (entry) => checked(name, entry),
    async (valid) => {
      if (valid.length === 0) return nothingValid(call, name);
      const reply = await call.write(deleteMessages.spec, deleteMessages.args(name, {}, valid));
      const outcomes = outcomesOf(valid, reply);
      counts.deleted += outcomes.filter((outcome) => outcome === undefined).length;
      polling.changed(name);
      return outcomes;
    },
  );
}

function change(call: Call, name: string, entries: readonly Entry[]): Promise<Outcome[]> {
  const { polling } = call.parts;
  return runEntries(
    entries,
    (entry) => checked(name, entry),
    async (valid) => {
      if (valid.length === 0) return nothingValid(call, name);
      const reply = await call.write(changeVisibility.spec, changeVisibility.args(name, {}, valid));
      polling.changed(name);
      return outcomesOf(valid, reply);
    },
  );
}

export const DeleteMessage = action(
  "DeleteMessage",
  { QueueUrl: text, ReceiptHandle: text },
  async (call, input) =>
    onlyResult(await remove(call, await call.queueAt(input.QueueUrl), [input])),
);

const deleteEntry = "DeleteMessageBatchRequestEntry";

export const DeleteMessageBatch = action(
  "DeleteMessage",
  { QueueUrl: text, Entries: list(structure({ Id: text, ReceiptHandle: text }), deleteEntry) },
  async (call, input) => {
    const name = await call.queueAt(input.QueueUrl);
    const entries = checkBatch(input.Entries, deleteEntry);
    return batchResult(entries, await remove(call, name, entries));
  },
);

const changeMembers = { ReceiptHandle: text, VisibilityTimeout: integer };
const changeEntry = "ChangeMessageVisibilityBatchRequestEntry";

export const ChangeMessageVisibility = action(
  "ChangeMessageVisibility",
  { QueueUrl: text, ...changeMembers },
  async (call, input) => {
    const name = await call.queueAt(input.QueueUrl);
    required(input.VisibilityTimeout, "VisibilityTimeout");
    return onlyResult(await change(call, name, [input]));
  },
);

/** An entry without a timeout uses the queue's timeout. */
export const ChangeMessageVisibilityBatch = action(
  "ChangeMessageVisibility",
  { QueueUrl: text, Entries: list(structure({ Id: text, ...changeMembers }), changeEntry) },
  async (call, input) => {
    const name = await call.queueAt(input.QueueUrl);
    const given = checkBatch(input.Entries, changeEntry);
    const VisibilityTimeout = await call.read(name, (one) =>
      Number(one.attributes.VisibilityTimeout),
    );
    const entries = given.map((entry) => ({ VisibilityTimeout, ...entry }));
    return batchResult(entries, await change(call, name, entries));
  },
);
