// Goal: a change outlasts an election, and is never reported as not executed if it may have run.
import { expect, test } from "vitest";
import { type ErrorCode, StrongroomError } from "../../base/errors.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import { Mutations, mutationLimits } from "../../servers/admin/mutations.ts";
import type { CliContext } from "../context.ts";
import { change, longChange } from "./call.ts";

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

test("change: a long one is awaited for as long as the node is working on it", async () => {
  const mutations = new Mutations(systemRandom, { ...mutationLimits, waitMsMax: 1 });
  const work = Promise.withResolvers<string>();
  const lines: string[] = [];
  const err = (line: string): void => {
    if (lines.push(line) === 10) work.resolve("done");
  };
  const outcome = await longChange({ err, random: systemRandom } as CliContext, {}, (id) =>
    mutations.run(id, "retire", () => work.promise),
  );
  expect([outcome, lines[9]]).toEqual(["done", expect.stringContaining("is still running after")]);
});
