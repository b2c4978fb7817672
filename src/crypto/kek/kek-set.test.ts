// Goal: the reported KEK health covers exactly the KEKs of the node, even if one is removed during
// a probe.
import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { openKeks } from "./kek-set.ts";
import type { KekProvider } from "./provider.ts";

/** A KEK that answers when `answer` is called. Once closed, it throws an uncoded error. */
function slowKek(id: string): { kek: KekProvider; answer: () => void } {
  let answer = (): void => {};
  let closed = false;
  const asked = new Promise<void>((resolve) => {
    answer = resolve;
  });
  const work = async (bytes: Uint8Array): Promise<Buffer> => {
    await asked;
    if (closed) throw new TypeError("closed");
    return Buffer.from(bytes);
  };
  const close = (): void => {
    closed = true;
  };
  return { kek: { id, provider: "test", wrap: work, unwrap: work, close }, answer };
}

test("keks: a KEK removed during a probe causes no error and is not reported", async () => {
  const slow = [slowKek("a"), slowKek("b")] as const;
  const set = await openKeks(["test:a", "test:b"], async (spec) => {
    return (spec === "test:a" ? slow[0] : slow[1]).kek;
  });
  const probing = set.probe({ clock: systemClock, random: systemRandom });
  set.remove("a");
  for (const { answer } of slow) answer();
  expect((await probing).map(({ id }) => id)).toEqual(["b"]);
  expect(set.known().map(({ id }) => id)).toEqual(["b"]);
});

test("keks: a KEK that is named twice refuses the start, and no KEK stays open", async () => {
  const closed: string[] = [];
  const open = async (spec: string): Promise<KekProvider> => {
    const close = (): void => void closed.push(spec);
    return { ...slowKek(spec === "test:b" ? "b" : "a").kek, close };
  };
  const specs = ["test:a", "test:b", "test:a again"];
  const refused = expect.objectContaining({ code: "KEK_SPEC_INVALID" });
  await expect(openKeks(specs, open)).rejects.toThrow(refused);
  expect(closed.sort()).toEqual(specs.sort());
});

test("keks: a KEK that cannot be opened is an error only if it is the only one", async () => {
  const missing = new StrongroomError("KEK_MISSING", "no file");
  const open = async (spec: string): Promise<KekProvider> => {
    if (spec === "test:gone") throw missing;
    return slowKek(spec).kek;
  };
  const set = await openKeks(["test:gone", "test:a"], open);
  expect(set.keks.map(({ id }) => id)).toEqual(["test:a"]);
  expect(set.broken.map(({ spec }) => spec)).toEqual(["test:gone"]);
  await expect(openKeks(["test:gone"], open)).rejects.toBe(missing);
});
