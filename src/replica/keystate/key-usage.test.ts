// Goal: each kind of location counts as a use of a key, even if it is the only one.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { openSingle, storeValue } from "../../key-management/testing/group.ts";
import { evidenceOf } from "./key-usage.ts";

test("evidence: it has every file under the key, and those whose key is unknown", async () => {
  const node = await openSingle();
  const { replica, disk } = node;
  const placesOf = async (keyId: number) => {
    const { surfaces } = await evidenceOf(replica, [keyId]);
    return surfaces.filter(({ count }) => count > 0).map(({ surface }) => surface);
  };
  await storeValue(node);
  await replica.store.rotate();
  await storeValue(node);
  const [segment] = (await replica.store.files()).filter(({ kind }) => kind === "segment");
  disk.makeDirectory("/data/snapshot/sending");
  disk.link(`/data/store/${segment.name}`, `/data/snapshot/sending/${segment.name}`);
  expect(await placesOf(1)).toEqual([
    "store segment",
    "store record",
    "store hint",
    "store manifest",
    "linked file",
    "pending flush",
  ]);
  expect(await placesOf(2)).toEqual(["log entry"]);
  expect(await placesOf(9)).toEqual([]);
  disk.replaceFile("/data/store/stray", Buffer.alloc(9));
  expect(await placesOf(9)).toEqual(["store file of an unknown key"]);
});
