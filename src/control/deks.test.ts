// Goal: any working KEK unwraps a key, a failure reports its most hopeful cause, and no raw key is
// left in memory.
import { expect, test, vi } from "vitest";
import { type ErrorCode, StrongroomError } from "../base/errors.ts";
import { type Kek, newDek, unwrapAll, unwrapDek, wrapDek, wrappedDeks } from "./deks.ts";
import { planClearStart, planFirstKeys, planMigration } from "./planning.ts";
import { add, Cluster, cluster, clusterAfter, fence, key, retire } from "./testing/cluster.ts";
import { TestKek, testRandom } from "./testing/world.ts";

const dek = { keyId: key(4), purpose: "log", raw: Buffer.alloc(32, 8) } as const;
const zeros = Buffer.alloc(32);

/** A key that is wrapped by one KEK for each code, which then fails with it. Null: it works. */
async function wrappedBy(...codes: (ErrorCode | null)[]) {
  const keks = codes.map((_, at) => new TestKek(at));
  const wrapped = { ...dek, wrappedKeys: await wrapDek(dek, cluster, keks) };
  const unwraps = keks.map((kek) => vi.spyOn(kek, "unwrap"));
  for (const [at, code] of codes.entries())
    if (code !== null) unwraps[at].mockRejectedValue(new StrongroomError(code));
  return { keks, wrapped, unwraps };
}

test("wrap: each KEK makes one copy, and the result of its check is zeroed", async () => {
  const kek = new TestKek(1);
  const unwrap = vi.spyOn(kek, "unwrap");
  expect(await wrapDek(dek, cluster, [kek, kek])).toHaveLength(1);
  expect(await unwrap.mock.results[0].value).toEqual(zeros);
});

test.each<[ErrorCode[], RegExp]>([
  [["KEK_UNAVAILABLE", "KEK_DENIED", "KEK_WRONG"], /KEK_UNAVAILABLE/],
  [["KEK_DENIED", "KEK_WRONG"], /KEK_DENIED/],
  [["KEK_WRONG"], /KEY_WRAP_DAMAGED.*wrapped by test:0/],
])("unwrap: after %j it reports %s", async (codes, error) => {
  const { keks, wrapped } = await wrappedBy(...codes);
  expect(await unwrapDek(wrapped, cluster, keks).catch(String)).toMatch(error);
});

test("unwrap: it needs a KEK, refuses a short key, and does not hide a bug", async () => {
  const { keks, wrapped, unwraps } = await wrappedBy(null, null);
  await expect(unwrapDek(wrapped, cluster, [])).rejects.toThrow("KEK_NOT_CONFIGURED");
  const short = Buffer.alloc(31, 1);
  unwraps[0].mockResolvedValueOnce(short).mockRejectedValueOnce(new TypeError("a bug"));
  await expect(unwrapDek(wrapped, cluster, [keks[0]])).rejects.toThrow("KEY_WRAP_DAMAGED");
  expect(short).toEqual(Buffer.alloc(31));
  await expect(unwrapDek(wrapped, cluster, keks)).rejects.toThrow("a bug");
});

test("unwrap: a KEK that has failed is tried last, unless its copy was corrupted", async () => {
  const { keks, wrapped, unwraps } = await wrappedBy("KEK_WRONG", "KEK_UNAVAILABLE", null);
  await unwrapAll([wrapped, wrapped], cluster, keks);
  expect(unwraps.map(({ mock }) => mock.calls.length)).toEqual([2, 1, 2]);
});

test("unwrap: fenced keys are needed, but retired ones are not", () => {
  const { state } = clusterAfter(add(4, "log", 2), add(5, "log", 2), fence(4), fence(5), retire(5));
  expect(wrappedDeks(state.keys).map(({ keyId }) => keyId)).toEqual([1, 2, 3, 5001, 4]);
});

const random = testRandom();
test.each([
  ["first start", (keks: Kek[]) => planFirstKeys({ random, keks, nodeId: "n" })],
  [
    "migration",
    (keks: Kek[]) => planMigration(new Cluster().state, planClearStart(random, "n"), keks, random),
  ],
])("%s: if the last key cannot be wrapped, all are zeroed", async (_, plan) => {
  const kek = new TestKek(1);
  const raws: Uint8Array[] = [];
  kek.wrap = (raw, binding) => {
    kek.down = raws.push(raw) === 4;
    return new TestKek(1).wrap(raw, binding);
  };
  await expect(plan([kek])).rejects.toThrow("KEK_UNAVAILABLE");
  expect(raws).toEqual(Array(4).fill(zeros));
});

test("new key: the same id, purpose and cluster give different bytes", async () => {
  const random = testRandom(1);
  const draw = async () => (await newDek("log", key(4), cluster, [new TestKek(1)], random)).dek.raw;
  expect(await draw()).not.toEqual(await draw());
});
