// Goal: no join or recovery drops the last copy of the data, or admits a second copy of a machine.
import { expect, test } from "vitest";
import {
  failoverProblem,
  type MachineStatus,
  type MemberFile,
} from "../../replica/api/machine-api.ts";
import type { Host } from "./host.ts";
import { requirePlace } from "./join-checks.ts";
import { requireLost } from "./recover.ts";

function machine(name: string, changes: Partial<MachineStatus> = {}): MachineStatus {
  const healthy = { isVoter: true, isMemberUp: true, isNodeUp: true, hasStore: true };
  return { address: `${name}:1`, memberId: name, nodeId: `node-${name}`, ...healthy, ...changes };
}

const dead = { isMemberUp: false, isNodeUp: false, hasStore: false };
const [a, b, c] = ["a", "b", "c"].map((name) => machine(name));
const empty = ["a", "b"].map((name) => machine(name, { hasStore: false }));
const deadC = machine("c", dead);
const dataOfC = { nodeId: "node-c", historyId: "h" };

const place = (machines: MachineStatus[], candidate: object) =>
  requirePlace(
    { machines, historyId: "h" },
    { address: "n:1", replace: undefined, data: null, ...candidate },
  );

test.each([
  ["cluster remove c:1", [a, b, { ...deadC, isVoter: false }], {}],
  ["add --replace c:1", [a, b, deadC], { address: "c:1" }],
  ["MACHINE_UNKNOWN", [a, b, c], { replace: "x" }],
  ["c:1 is not responding", [a, b, deadC], { replace: "b" }],
  ["CLUSTER_LAST_NODE", [...empty, deadC], { replace: "c" }],
  ["is a copy of that of c:1", [a, b, c], { replace: "c", data: dataOfC }],
  ["another database", [a], { data: { nodeId: "x", historyId: "" } }],
])("join: it is refused with: %s", (error, machines, candidate) => {
  expect(() => place(machines, candidate)).toThrow(error);
});

test("join: the last complete store may be copied or brought along", () => {
  expect(place([...empty, c], { replace: "node-c" })).toBe(c);
  expect(place([...empty, deadC], { replace: "c:1", data: dataOfC })).toBe(deadC);
});

test("failover: it needs three running voters and two complete stores", () => {
  expect(failoverProblem([empty[0], b, c])).toBeNull();
  expect(failoverProblem([a, b, c, machine("d", { ...dead, isVoter: false })])).toBeNull();
  for (const machines of [
    [a, b],
    [a, b, deadC],
    [a, b, { ...c, isVoter: false }],
    [...empty, c],
  ])
    expect(failoverProblem(machines)).not.toBeNull();
});

test("recover: every other machine must be named", async () => {
  const known: Partial<MemberFile> = {
    address: "a:1",
    voters: ["a:1", "b:1"],
    learners: ["c:1"],
    nodes: { "b:1": "node-b" },
  };
  const recover = (lost: string) =>
    requireLost({ file: known as MemberFile, own: { address: "a:1" } } as Host, lost);
  await expect(recover("node-b")).rejects.toThrow("does not name c:1");
  await expect(recover("none")).rejects.toThrow("does not name b:1");
  await expect(recover("a,b,c")).rejects.toThrow("MACHINE_UNKNOWN");
});
