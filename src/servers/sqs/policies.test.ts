// Goal: a member of a redrive policy whose value is null counts as absent.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { allowsSource, checkAllowPolicy, checkRedrivePolicy, redriveOf } from "./policies.ts";
import { arnOf } from "./testing/harness.ts";

test("policies: null leaves the source queues unset, and is returned as it was given", () => {
  const policyOf = (redrivePermission: string): string =>
    JSON.stringify({ redrivePermission, sourceQueueArns: null });
  for (const permission of ["allowAll", "denyAll"]) {
    const stored = checkAllowPolicy(policyOf(permission));
    expect(stored).toBe(policyOf(permission));
    expect(allowsSource(stored, "any")).toBe(permission === "allowAll");
  }
  expect(() => checkAllowPolicy(policyOf("byQueue"))).toThrow("sourceQueueArns is required");
});

test("policies: null selects the default number of receives, but is no target", () => {
  const policy = JSON.stringify({ deadLetterTargetArn: arnOf("dead"), maxReceiveCount: null });
  expect(redriveOf(checkRedrivePolicy(policy))).toEqual({ target: "dead", receivesMax: 10 });
  expect(() => checkRedrivePolicy('{"deadLetterTargetArn":null}')).toThrow("mandatory attribute");
});
