// Goal: a change outlasts an election, and is never reported as not executed if it may have run.
import { expect, test } from "vitest";
import { type ErrorCode, StrongroomError } from "../../base/errors.ts";
import type { CliContext } from "../context.ts";
import { change } from "./call.ts";

const noLeader = "CLUSTER_NO_LEADER";

test.each<[ErrorCode[], string]>([
  [[noLeader], "done"],
  [[noLeader, noLeader, noLeader], noLeader],
  [["ADMIN_STREAM_BROKEN", noLeader, noLeader], "ADMIN_OUTCOME_UNKNOWN"],
])("change: after %j, the outcome is %s", async (codes, outcome) => {
  const left = [...codes];
  const changing = change({} as CliContext, { requestId: "0".repeat(32) }, async () => {
    const code = left.shift();
    if (code !== undefined) throw new StrongroomError(code);
    return "done";
  });
  expect(await changing.catch(({ code }) => code)).toBe(outcome);
});
