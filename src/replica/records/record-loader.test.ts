// Goal: two names with the same keyed hash cannot read each other's value.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { openSingle } from "../../key-management/testing/group.ts";
import { RecordLoader } from "./record-loader.ts";

test("loader: a record is never returned for another name or database", async () => {
  const { node, run, replica } = await openSingle();
  await run("set", "ab", "v");
  await node.checkpoint();
  const [own, other] = replica.databases.ids;
  const colliding = {
    root: (...args: Parameters<typeof replica.keys.root>) =>
      replica.keys.root(own, Buffer.from("ab"), 0, 2, args[4], args[5]),
  };
  const loader = new RecordLoader(replica.store, colliding as never, () => {});
  const load = (keyspace: number, name: string) => () =>
    loader.load(keyspace, Buffer.from(name), 0, name.length);
  expect(load(own, "ab")()).not.toBeNull();
  for (const wrong of [load(own, "ac"), load(own, "abc"), load(other, "ab")])
    expect(wrong).toThrow("STORE_KEY_COLLISION");
});
