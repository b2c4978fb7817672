// Goal: a node uses exactly its configured KEKs, and reports their health, even if one is removed
// during a probe.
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

/** A set in which each spec leads to the id or the error in `sources`. */
async function setOf(sources: Record<string, string | Error>) {
  const closed: string[] = [];
  const set = await openKeks(Object.keys(sources), async (spec) => {
    const id = sources[spec];
    if (id instanceof Error) throw id;
    return { ...slowKek(id).kek, close: () => void closed.push(id) };
  });
  return { set, closed };
}

test("keks: only a configured KEK is opened again, and only if it is the same key", async () => {
  const sources = { "test:a": "a" };
  const { set, closed } = await setOf(sources);
  await expect(set.openNamed("test:b")).rejects.toThrow("KEK_NOT_ALLOWED");
  sources["test:a"] = "other";
  await expect(set.openNamed("a")).rejects.toThrow("KEK_REPLACED");
  expect(closed).toEqual(["other"]);
});

test("keks: each is closed when it is replaced, leaves the configuration, or ends", async () => {
  const { set, closed } = await setOf({ "test:a": "a", "test:b": "b" });
  set.put(await set.openNamed("a"));
  await set.configure(["test:a"]);
  await expect(set.openNamed("b")).rejects.toThrow("KEK_NOT_ALLOWED");
  expect(set.configuredIds).toEqual(["a"]);
  set.close();
  expect(closed).toEqual(["a", "b", "a"]);
});

test("keks: a restored spare does not count if it is a copy of the other KEK", async () => {
  const sources = { "test:a": "a", "test:b": new StrongroomError("KEK_MISSING") };
  const { set, closed } = await setOf(sources);
  Object.assign(sources, { "test:b": "a" });
  await set.retry();
  expect([set.broken[0].error.code, closed]).toEqual(["KEK_SPEC_INVALID", ["a"]]);
  await expect(set.configure(["test:a", "test:b"])).rejects.toThrow("configured twice");
});

test("keks: an exposed or misspelled KEK is refused, even if another one works", async () => {
  for (const code of ["KEK_PERMISSIONS", "KEK_SPEC_INVALID"] as const)
    await expect(setOf({ "test:a": "a", "test:b": new StrongroomError(code) })).rejects.toThrow(
      code,
    );
});
