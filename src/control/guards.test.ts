// Goal: each startup check refuses on its own, although a later one might also stop the node.
import { expect, test } from "vitest";
import { beforeFirstEntry } from "./document.ts";
import { type Encryption, planStart } from "./guards.ts";
import { clearCluster, clusterAfter, fileOf, resultOf } from "./testing/cluster.ts";

const keyed = (change: object) => fileOf(clusterAfter(), change);
const unfinished = "ENCRYPTION_UNFINISHED";
const sealed = "ENCRYPTION_OFF_OVER_SEALED";
const clear = "ENCRYPTION_ON_OVER_CLEAR";
const noKek = "KEK_NOT_CONFIGURED";

// The results are for `on`, `migrate` and `off`, and then for the last two without a KEK.
test.each([
  ["no file", null, ["first", "first", "first", noKek, "first"]],
  [
    "pending plaintext",
    fileOf(clearCluster(), beforeFirstEntry),
    [clear, "open", "open", "open", "open"],
  ],
  ["plaintext", fileOf(clearCluster()), [clear, "open", "open", "open", "open"]],
  ["pending keys", keyed(beforeFirstEntry), ["open", "open", sealed, noKek, sealed]],
  ["only keys", keyed({}), [unfinished, "open", "open", noKek, noKek]],
  ["a plaintext log", keyed({ storageCutover: 2 }), [unfinished, "open", sealed, noKek, sealed]],
  ["a plaintext store", keyed({ logCutover: 2 }), [unfinished, "open", sealed, noKek, sealed]],
  [
    "encryption",
    keyed({ storageCutover: 1, logCutover: 1 }),
    ["open", "open", sealed, noKek, sealed],
  ],
])("start: the settings must fit a directory with %s", (_, document, results) => {
  const keyringFile = document && { document, mac: null };
  const found = {
    locked: true,
    foreignNames: [],
    dataPresent: false,
    keyringFile,
  };
  const plan = (encryption: Encryption, keks = 1) =>
    resultOf(() => planStart({ ...found, encryption, keks }).kind);
  expect([plan("on"), plan("migrate"), plan("off"), plan("migrate", 0), plan("off", 0)]).toEqual(
    results,
  );
});
