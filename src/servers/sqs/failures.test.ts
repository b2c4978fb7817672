// Goal: only corruption of a queue leads to the advice to give up its messages.
import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { commandErrorOf, halted, readError } from "../../replica/prepare/admission.ts";
import { asSqsError } from "./failures.ts";

test("failures: a node that has halted at a corrupted record advises no purge", () => {
  const corruption = new StrongroomError("STORE_RECORD_DAMAGED", "a segment");
  for (const error of [readError(corruption), commandErrorOf(corruption, "ERR ")])
    expect(asSqsError(error)?.message).toContain("purging the queue");
  expect(asSqsError(halted(corruption))?.message).toMatch(/^\[NODE_HALTED\]/);
});
