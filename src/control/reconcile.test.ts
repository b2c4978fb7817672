// Goal: each comparison of the keyring file with the store or the log refuses on its own, although
// a later one might also stop the node.
import { expect, test } from "vitest";
import type { KeyringFileDocument } from "./document.ts";
import type { Encryption } from "./guards.ts";
import { matchesState } from "./keyring-file-compare.ts";
import {
  checkCluster,
  checkLogLength,
  confirmReplayed,
  planRebuild,
  reconcile,
} from "./reconcile.ts";
import {
  add,
  Cluster,
  clearCluster,
  cluster,
  clusterAfter,
  cutovers,
  fileOf,
  resultOf,
} from "./testing/cluster.ts";

const empty = new Cluster();
const clear = clearCluster();
const sealed = clusterAfter(...cutovers);
const rotated = clusterAfter(...cutovers, add(4, "log", 2));
const forked = clusterAfter(add(4, "storage", 1));
const conflict = "SIDECAR_CONFLICT";

test.each<[string, KeyringFileDocument, Cluster, Encryption, string]>([
  ["the same", fileOf(sealed), sealed, "on", "consistent"],
  ["pending", fileOf(sealed, { appliedIndex: 0 }), empty, "on", "consistent"],
  ["pending with other keys", fileOf(forked, { appliedIndex: 0 }), sealed, "on", "rewrite"],
  ["older", fileOf(sealed), rotated, "on", "rewrite"],
  ["from before the cutovers", fileOf(clusterAfter()), sealed, "on", "rewrite"],
  ["ahead by a migration", fileOf(sealed), clear, "on", "await-log"],
  [
    "ahead without keys",
    fileOf(clear, { appliedIndex: 9 }),
    clear,
    "on",
    "ENCRYPTION_ON_OVER_CLEAR",
  ],
  ["ahead with encryption off", fileOf(rotated), sealed, "off", "ENCRYPTION_OFF_OVER_SEALED"],
  ["not ahead of an unfinished migration", fileOf(forked), forked, "on", "ENCRYPTION_UNFINISHED"],
  ["foreign", fileOf(rotated, { cluster: Buffer.alloc(16) }), sealed, "on", "SIDECAR_FOREIGN"],
  ["different at the same index", fileOf(sealed, { featureLevel: 2 }), sealed, "on", conflict],
  ["older with an unknown key", fileOf(forked), sealed, "on", conflict],
  ["older with another purpose", fileOf(forked), rotated, "on", conflict],
  [
    "older with another storage cutover",
    fileOf(sealed, { storageCutover: 1 }),
    rotated,
    "on",
    conflict,
  ],
  ["older with another log cutover", fileOf(sealed, { logCutover: 2 }), rotated, "on", conflict],
])("before the replay: a file that is %s", (_, file, { state }, encryption, result) => {
  expect(resultOf(() => reconcile(file, state, encryption).kind)).toBe(result);
});

test("after the replay: the file is neither ahead nor different, and the mode fits", () => {
  const confirm = (file: KeyringFileDocument, { state } = sealed) =>
    resultOf(() => confirmReplayed(file, state, "on"));
  expect(confirm(fileOf(sealed), rotated)).toBeUndefined();
  expect(confirm(fileOf(rotated))).toBe("SIDECAR_NEWER");
  expect(confirm(fileOf(sealed, { appliedIndex: 4 }), rotated)).toBe(conflict);
  expect(confirm(fileOf(clear), clear)).toBe("ENCRYPTION_ON_OVER_CLEAR");
});

test("a file with keys matches neither an empty store nor an unencrypted one", () => {
  const { state } = clearCluster();
  state.clearIndexKey = null;
  for (const one of [state, empty.state]) expect(matchesState(fileOf(sealed), one)).toBe(false);
});

test("rollback: the log must reach the file's durable index", () => {
  const file = fileOf(sealed, { durableIndex: 9 });
  expect(() => checkLogLength(file, 9)).not.toThrow();
  expect(() => checkLogLength(file, 8)).toThrow("SIDECAR_NEWER");
});

test("existing files must belong to the keyring file's cluster", () => {
  const check = (id: Buffer | null) => resultOf(() => checkCluster(fileOf(sealed), id));
  expect([null, cluster, Buffer.alloc(16)].map(check)).toEqual([
    undefined,
    undefined,
    "SIDECAR_FOREIGN",
  ]);
});

test("a rebuild needs keys in the store, or an empty store and the first entry", () => {
  const plan = ({ state }: Cluster, first: number, last: number) =>
    resultOf(() => planRebuild(state, { first, last }, "off"));
  expect([plan(forked, 5, 5), plan(empty, 1, 1)]).toEqual(["store", "log"]);
  expect([plan(empty, 2, 2), plan(empty, 1, 0), plan(clear, 1, 1)]).toEqual(
    Array(3).fill("SIDECAR_MISSING"),
  );
  expect(plan(sealed, 1, 1)).toBe("ENCRYPTION_OFF_OVER_SEALED");
});
