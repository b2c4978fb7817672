// Goal: the directory gets only a bounded number of authentic records, never an older value, and
// keeps the evidence of a node that runs in another etcd.
import { expect, test } from "vitest";
import type { LivenessKeys } from "../../cluster-log.ts";
import { ClusterKeys } from "../format/keys.ts";
import { encodeLiveness } from "../format/liveness.ts";
import { RecordCopies, type Records, recordsMax } from "./records.ts";

const cluster = new ClusterKeys("/r");
const home = cluster.group(1);
const copy = cluster.copyOf(1);
const keys: LivenessKeys = {
  sign: () => ({ keyId: 1, tag: Buffer.alloc(32) }),
  isValid: (text) => text.includes("/r/1/life/"),
  report: () => {},
};
const none: Records = new Map();

/** Records that were last renewed at `clockMs`, which is also their revision. */
function records(names: string[], clockMs: number, signer: LivenessKeys | null = keys): Records {
  const entries = names.map((name) => {
    const record = { nodeId: name, peerAddress: "", clientAddress: "", validMs: 2000, clockMs };
    const value = encodeLiveness(home.liveness(name), record, signer);
    const revisions = { createRevision: 1, modRevision: clockMs };
    return [name, { key: copy.liveness(name), value, ...revisions }] as const;
  });
  return new Map(entries);
}

function copier() {
  const copies = new RecordCopies(home, copy);
  const round = (copied: Records, originals: Records, nowMs = 0): string[] => {
    copies.load(copied, originals, { start: nowMs, end: nowMs });
    return copies.changes(keys).map(({ operation: { kind, key } }) => `${kind} ${key}`);
  };
  return { copies, round };
}

test("copies: they have their own prefix, and only authentic records get there", () => {
  const originals = new Map([...records(["a"], 1), ...records(["forged"], 1, null)]);
  expect(copier().round(none, originals)).toEqual(["put /r/copy/1/life/a"]);
});

test("copies: a hostile home cannot fill the directory", () => {
  const names = Array.from({ length: 2 * recordsMax }, (_, n) => `n${n}`);
  const present = records(names.slice(0, 10), 1);
  expect(copier().round(present, records(names, 1))).toHaveLength(recordsMax - 10);
});

test("copies: an old value in a restored home does not replace a newer one", () => {
  expect(copier().round(records(["a"], 9), records(["a"], 5))).toEqual([]);
  expect(copier().round(records(["a"], 5), records(["a"], 9))).toHaveLength(1);
});

test("copies: a later one that cannot be verified gives way only to a running node", () => {
  const { round } = copier();
  const unverified = records(["a"], 9, null);
  expect(round(unverified, records(["a"], 5))).toEqual([]);
  expect(round(unverified, records(["a"], 5))).toEqual([]);
  expect(round(unverified, records(["a"], 6))).toEqual(["put /r/copy/1/life/a"]);
});

test("copies: a record that has left the home is deleted immediately", () => {
  const { round } = copier();
  round(records(["a"], 1), records(["a"], 2));
  expect(round(records(["a"], 2), none)).toEqual(["delete /r/copy/1/life/a"]);
});

test("copies: a record from another home is reported, and deleted only when it is silent", () => {
  const { copies, round } = copier();
  expect(round(records(["a"], 1), none)).toEqual([]);
  expect(copies.foreignMembers).toEqual([{ nodeId: "a", renewedMs: -Infinity }]);
  expect(copies.rival(keys)).toBeNull();
  expect(round(records(["a"], 2), none, 11_000)).toEqual([]);
  expect(copies.foreignMembers).toEqual([{ nodeId: "a", renewedMs: 11_000 }]);
  expect(copies.rival(keys)).toBe("a");
  expect(round(records(["a"], 2), none, 17_000)).toEqual(["delete /r/copy/1/life/a"]);
  expect(copies.foreignMembers).toEqual([]);
});
