// Goal: every node has the same bounded history of key changes, in order. Each request is executed
// once, and details are read back unchanged.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { FullNodeId } from "../base/brand.ts";
import { controlOpcodes } from "../formats/codec/control.ts";
import { encodeKeyChange, type KeyChange, wrappedKeysDigest } from "../formats/codec/key-change.ts";
import { sized } from "../platform/testing/sized.ts";
import { newestKek } from "./events.ts";
import { detailMax, detailText, eventsMax, History } from "./history.ts";
import { takeChangedRecords, toRecords } from "./records.ts";
import { fromRecords } from "./restore.ts";
import {
  add,
  Cluster,
  entryOf,
  key,
  outcomeText,
  sessionOf,
  stateBytes,
  wrappedKeysOf,
} from "./testing/cluster.ts";
import { deps } from "./testing/world.ts";

const request = (n: number): Buffer => {
  const bytes = Buffer.alloc(16);
  bytes.writeUInt32BE(n, 12);
  return bytes;
};

const event = (index: number) => ({
  index,
  timeMs: index,
  proposer: 7n as FullNodeId,
  kind: "fence" as const,
  keyId: 1,
  purpose: null,
  request: request(index),
  detail: "",
});

function ask(world: Cluster, change: KeyChange, n: number, timeMs = 1000): string {
  const at = { session: sessionOf(1), seq: world.next(1) };
  const body = encodeKeyChange(change, { request: request(n), timeMs });
  return outcomeText(world.apply(entryOf(controlOpcodes.keyChange, body, at)));
}

test("history: the oldest events are deleted together with their requests", () => {
  const history = new History();
  for (let n = 1; n <= eventsMax + 3; n++) history.add(event(n));
  expect([history.events.size, history.dropped]).toEqual([eventsMax, 3]);
  expect(history.find(request(3))).toBeNull();
  expect(history.find(request(4))?.index).toBe(4);
  expect([...history.events.keys()][0]).toBe(4);
});

test("history: a repeated request does nothing, even with another operation", () => {
  const world = new Cluster();
  world.bootstrap();
  expect(ask(world, add(4, "storage", 1), 1)).toBe("accepted");
  expect(ask(world, add(4, "storage", 1), 1)).toBe("repeated");
  expect(ask(world, { kind: "fence", keyId: key(4) }, 1)).toBe("repeated");
  expect(world.state.keys.get(4)?.state).toBe("decrypt-only");
  // A refused request may be repeated.
  expect(ask(world, { kind: "retire", keyId: key(4) }, 2)).toBe("refused CONTROL_KEY_NOT_FENCED");
  expect(ask(world, { kind: "fence", keyId: key(4) }, 3)).toBe("accepted");
  expect(ask(world, { kind: "retire", keyId: key(4) }, 2)).toBe("accepted");
  expect(world.next(1)).toBe(7);
});

test("history: a restarted node knows the same requests as the others", () => {
  const world = new Cluster();
  world.bootstrap();
  ask(world, add(4, "storage", 1), 1);
  const again = fromRecords(toRecords(world.state), deps);
  expect(stateBytes(again)).toEqual(stateBytes(world.state));
  expect(again.history.find(request(1))).toEqual(world.state.history.find(request(1)));
  takeChangedRecords(world.state);
  ask(world, { kind: "fence", keyId: key(4) }, 2);
  expect(takeChangedRecords(world.state).filter(({ table }) => table === 6)).toHaveLength(1);
});

test("history: a missing event in the store is detected", () => {
  const world = new Cluster();
  world.bootstrap();
  ask(world, add(4, "storage", 1), 1);
  const rows = toRecords(world.state);
  const last = rows.findLast(({ table }) => table === 6);
  expect(() =>
    fromRecords(
      rows.filter((row) => row !== last),
      deps,
    ),
  ).toThrow(/RECORDS_DAMAGED/);
});

test("history: a detail is bounded and is read back unchanged", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: "binary", maxLength: detailMax, size: "max" }), (text) => {
      const detail = detailText(text);
      expect(detail.length).toBeLessThanOrEqual(detailMax);
      expect(Buffer.from(detail, "utf8").toString("utf8")).toBe(detail);
      expect(detailText(detail)).toBe(detail);
    }),
    { numRuns: sized(25, 100), endOnFailure: true },
  );
});

test("history: the event shows which KEK was added", () => {
  const world = new Cluster();
  world.bootstrap();
  const wrappedKeys = [...wrappedKeysOf(1), { kekId: "vault:one", bytes: Buffer.alloc(60, 2) }];
  const replaces = wrappedKeysDigest(wrappedKeysOf(1), deps.sha256);
  expect(ask(world, { kind: "rewrap", keyId: key(1), replaces, wrappedKeys }, 1)).toBe("accepted");
  const { detail } = world.state.history.find(request(1)) ?? { detail: "" };
  expect(detail).toBe("wrapped by test, vault:one; before by test");
  expect(newestKek(detail)).toBe("vault:one");
});

test("history: a detail is cut only above the limit", () => {
  const longest = "x".repeat(detailMax);
  expect(detailText(longest)).toBe(longest);
  expect(detailText(`${longest}x`)).toBe(`${longest.slice(1)}…`);
});

test("history: a full one is stored, and the row of a deleted event is deleted too", () => {
  const world = new Cluster();
  world.bootstrap();
  const { history } = world.state;
  expect(history.find(request(0))).toBeNull();
  for (let n = 2; n <= eventsMax; n++) history.restore(event(n));
  takeChangedRecords(world.state);
  history.add(event(5000));
  expect(takeChangedRecords(world.state).map(({ deleted }) => deleted)).toEqual([true, false]);
  expect(fromRecords(toRecords(world.state), deps).history.dropped).toBe(1);
  history.restore(event(5001));
  expect(() => fromRecords(toRecords(world.state), deps)).toThrow("too many history events");
});
