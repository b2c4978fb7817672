// Goal: no join or recovery drops the last copy of the data, or admits a second copy of a machine.
import { expect, test } from "vitest";
import {
  faultToleranceOf,
  type MachineStatus,
  type MemberFile,
} from "../../replica/api/machine-api.ts";
import type { Host } from "./host.ts";
import { requirePlace, requireUsableData } from "./join-checks.ts";
import { requireLost } from "./recover.ts";
import { bestOf, lastEntryAfter } from "./survivors.ts";

function machine(name: string, changes: Partial<MachineStatus> = {}): MachineStatus {
  const healthy = { isVoter: true, isMemberUp: true, isNodeUp: true, hasStore: true };
  return { address: `${name}:1`, memberId: name, nodeId: `node-${name}`, ...healthy, ...changes };
}

const dead = { isMemberUp: false, isNodeUp: false, hasStore: false };
const [a, b, c, d, e] = ["a", "b", "c", "d", "e"].map((name) => machine(name));
const empty = ["a", "b"].map((name) => machine(name, { hasStore: false }));
const deadC = machine("c", dead);
const dataOfC = { nodeId: "node-c", historyId: "h" };

const place = (machines: MachineStatus[], candidate: object) =>
  requirePlace(
    { machines, historyId: "h" },
    { address: "n:1", replace: undefined, data: null, ...candidate },
  );

test.each([
  ["cluster remove c:1", [a, b, d, e, { ...deadC, isVoter: false }], {}],
  ["JOIN_CLUSTER_FULL", [a, b, c, d, e], {}],
  ["cluster remove c:1", [a, b, deadC, d, { ...e, ...dead }], { replace: "e" }],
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

test.each([
  ["an interrupted recovery", "salvage", 1, true],
  ["a recovery whose member file is gone", undefined, 2, true],
  ["a member", "member", 1, false],
  ["a member whose file is gone", undefined, 1, false],
])("join: no data comes from a recovery that was given up: %s", (_, state, generation, fails) => {
  const file = { etcdId: "e" } as MemberFile;
  const former = state === undefined ? undefined : ({ ...file, state } as MemberFile);
  const cluster = { file, generation: 1, historyId: "h" };
  const check = () => requireUsableData(cluster, { generation, historyId: "h" }, former, "rooms");
  if (fails) expect(check).toThrow("move rooms aside");
  else expect(check).not.toThrow();
});

const barred = (one: MachineStatus) => ({ ...one, neverLeads: true });

test.each<[string, MachineStatus[], number]>([
  ["two machines", [a, b], 0],
  ["three with two stores", [empty[0], b, c], 1],
  ["three with one store", [...empty, c], 0],
  ["three with a dead one", [a, b, deadC], 0],
  ["three with two votes", [a, b, { ...c, isVoter: false }], 0],
  ["three and a dead learner", [a, b, d, { ...deadC, isVoter: false }], 1],
  ["three with one at priority 0", [a, b, barred(c)], 1],
  ["three with two at priority 0", [a, barred(b), barred(c)], 0],
  ["four voters", [a, b, c, d], 1],
  ["four voters with a dead one", [a, b, deadC, d], 0],
  ["five with three stores", [...empty, c, d, e], 2],
  ["five with two stores", [...empty, c, d, { ...e, hasStore: false }], 1],
  ["five between the promotions", [a, b, c, d, { ...e, isVoter: false }], 1],
  ["five with a dead one", [a, b, deadC, d, e], 1],
  ["five with two dead ones", [a, b, deadC, d, { ...e, ...dead }], 0],
  ["five with three at priority 0", [a, b, ...[c, d, e].map(barred)], 1],
])("failover: the tolerance of %s", (_name, machines, expected) => {
  const { toleratedFailures, failoverProblem } = faultToleranceOf(machines);
  expect([toleratedFailures, failoverProblem === ""]).toEqual([expected, expected > 0]);
});

test("recover: of three machines, both others must be named", async () => {
  const known: Partial<MemberFile> = {
    address: "a:1",
    voters: ["a:1", "b:1", "c:1"],
    learners: [],
    nodes: { "b:1": "node-b" },
  };
  const recover = (lost: string) =>
    requireLost({ file: known as MemberFile, own: { address: "a:1" } } as Host, lost);
  await expect(recover("node-b")).rejects.toThrow("does not name c:1");
  await expect(recover("none")).rejects.toThrow("does not name b:1");
  await expect(recover("a,b,c")).rejects.toThrow("MACHINE_UNKNOWN");
});

test.each([
  ["the longer log", [5, 7], [3, 8], "b"],
  ["the newer store, if the logs are equal", [5, 7], [6, 7], "b"],
  ["only one of equals", [5, 7], [5, 7], "a"],
])("recover: all survivors choose %s", (_name, ofA, ofB, expected) => {
  const all = [ofA, ofB].map(([stored, last], n) => ({ address: "ab"[n], stored, last }));
  expect([bestOf(all).address, bestOf(all.toReversed()).address]).toEqual([expected, expected]);
});

test("recover: a survivor has the entries of its store, and those that follow in etcd", () => {
  for (let last = 0; last < 70; last++)
    expect(lastEntryAfter(20, (index) => index <= last)).toBe(Math.max(20, last));
  expect(lastEntryAfter(20, (index) => index > 30 && index < 60)).toBe(20);
});
