// Goal: an event describes its change, and that of a rewrap tells which copies must be purged.
import { expect, test } from "vitest";
import { type KeyChange, wrappedKeysDigest } from "../formats/codec/key-change.ts";
import { keksOfRewrap, newestKek, removedWrap } from "./events.ts";
import {
  activate,
  add,
  clearCluster,
  fence,
  key,
  retire,
  wrappedKeysOf,
} from "./testing/cluster.ts";
import { deps } from "./testing/world.ts";

const by = (...ids: string[]) => ids.map((kekId) => ({ kekId, bytes: Buffer.of(1) }));

test("events: each kind of change is described", () => {
  const world = clearCluster();
  world.bootstrap();
  const digest = wrappedKeysDigest(wrappedKeysOf(1), deps.sha256);
  const changes = [
    { kind: "rewrap", keyId: key(1), replaces: digest, wrappedKeys: by("a", "b", "c") },
    { ...add(4, "storage", 1), wrappedKeys: by("a", "b") },
    add(5, "log", 2),
    activate(4, "storage", 1),
    fence(1),
    retire(1),
    { kind: "skip", index: 3, digest, next: digest, reason: "why" },
    { kind: "feature-level", level: 2 },
  ];
  for (const change of changes) world.change(change as KeyChange);
  const events = [...world.state.history.events.values()];
  expect(events.map(({ kind, purpose, keyId, detail }) => [kind, purpose, keyId, detail])).toEqual([
    ["clear-start", "index", 3, ""],
    ["bootstrap", null, 0, "storage key 1, log key 2, index key 3, peer key 5001"],
    ["rewrap", "storage", 1, "wrapped by a, b, c; before by test"],
    ["add", "storage", 4, "wrapped by a, b; without c"],
    ["add", "log", 5, "wrapped by test"],
    ["activate", "storage", 4, "after key 1"],
    ["fence", "storage", 1, ""],
    ["retire", "storage", 1, ""],
    ["skip", null, 0, "entry 3: why"],
    ["feature-level", null, 0, "level 2"],
  ]);
});

test.each([
  ["a, b; before by a", false, "a,b,a", "b"],
  ["a; before by a, b", true, "a,a,b", "a"],
  ["a; before by a", true, "a,a", "a"],
  ["a, c, d; before by a, b", true, "a,c,d,a,b", "d"],
  ["a, b, c; before by a, b…", true, "a,b,c,a", "c"],
  ["", true, "", ""],
])("events: the rewrap %j is read back", (text, isRemoval, keks, newest) => {
  const detail = `wrapped by ${text}`;
  expect(removedWrap(detail)).toBe(isRemoval);
  expect(keksOfRewrap(detail)).toEqual(keks.match(/\w/g) ?? []);
  expect(newestKek(detail)).toBe(newest);
});
