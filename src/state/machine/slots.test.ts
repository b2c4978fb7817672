// Goal: a step of a slot migration takes effect once and completely, or not at all.

import { expect, test } from "vitest";
import { formatSlots, parseSlots } from "../../base/slots.ts";
import { ValueReply } from "../../resp/values.ts";
import { Args } from "../commands/args.ts";
import { dump } from "../commands/keys/dump.ts";
import { rowsChanged } from "../commands/server/change-rows.ts";
import { type MovedKey, movedKeys, movedKeysArgs } from "../commands/server/moved-keys.ts";
import { slotRows } from "../commands/server/slot-rows.ts";
import {
  type IncomingMigration,
  type OutgoingMigration,
  SlotState,
} from "../keyspace/slots/state.ts";
import * as steps from "../keyspace/slots/steps.ts";
import type { RowChange } from "../keyspace/stored-rows.ts";
import { switchMode } from "../keyspace/testing/mode.ts";
import { command, Rig } from "./testing/rig.ts";

const refused = `-${rowsChanged}`;
const slotsOf = (rig: Rig): SlotState => new SlotState(rig.databases.slots.all);

function change(rig: Rig, changes: readonly RowChange[]): string {
  const words = changes.flatMap(({ name, from, to }) => [name, from, to]);
  const args = words.map((word) => Buffer.from(word));
  return rig.replies(1000, { code: slotRows.code, database: 0, args })[0];
}

/** Writes keys of the move from group 0, as long as the row has this text. */
function write(rig: Rig, text: string, ...keys: MovedKey[]): string {
  const args = movedKeysArgs({ name: "in:0", from: text, to: text }, keys);
  const parts = Array.from({ length: args.count }, (_, n) => args.bytes(n));
  return rig.replies(1000, { code: movedKeys.code, database: 0, args: parts })[0];
}

function groupWith(slots: string): Rig {
  const rig = new Rig();
  expect(change(rig, [slotsOf(rig).setOwned(parseSlots(slots))])).toBe("OK");
  return rig;
}

function payloadOf(rig: Rig, key: string): Buffer {
  const reply = new ValueReply(false);
  switchMode(rig.databases, "read", 1000);
  const context = { keyspace: rig.databases, db: rig.databases.database(0) };
  dump.run(context, dump.parse(Args.of(key)), reply);
  return Buffer.from(reply.take() as Buffer);
}

test("slots: a move hands slots and keys over, and each step has an effect only once", () => {
  const source = groupWith("0-99");
  const target = groupWith("none");
  const twice = (rig: Rig, step: RowChange[]) => [change(rig, step), change(rig, step)];
  source.batch(1000, command(0, "rpush", "list", "a", "b"));
  const begin = steps.beginMigration(slotsOf(source), 1, parseSlots("10-19"));
  expect(twice(source, begin)).toEqual(["OK", refused]);
  const move = slotsOf(source).outgoing as OutgoingMigration;
  const receive = steps.receiveSlots(slotsOf(target), 0, move);
  expect(twice(target, receive)).toEqual(["OK", refused]);

  const key = Buffer.from("list");
  const payload = payloadOf(source, "list");
  const copy = { key, expireAt: 0, payload };
  expect(write(target, "1 receiving 10-19 0", copy)).toBe("OK");
  expect(payloadOf(target, "list")).toEqual(payload);
  const incoming = slotsOf(target).incoming(0) as IncomingMigration;
  expect(twice(target, steps.completeMigration(slotsOf(target), 0, incoming))).toEqual([
    "OK",
    refused,
  ]);
  expect(write(target, "1 receiving 10-19 0", { ...copy, payload: Buffer.alloc(0) })).toBe(refused);

  expect(twice(source, steps.giveSlots(slotsOf(source), move))).toEqual(["OK", refused]);
  const take = steps.takeSlots(slotsOf(target), 0, incoming);
  expect(twice(target, take)).toEqual(["OK", refused]);
  const { owned, leftover } = slotsOf(source);
  expect([owned, leftover, slotsOf(target).owned].map(formatSlots)).toEqual([
    "0-9,20-99",
    "10-19",
    "10-19",
  ]);
});

test("slots: after a move was dropped, its late requests have no effect", () => {
  const target = groupWith("none");
  const begun = steps.beginMigration(new SlotState(new Map()), 1, parseSlots("5"));
  const move = new SlotState(new Map([["out", begun[0]?.to ?? ""]])).outgoing as OutgoingMigration;
  const receive = steps.receiveSlots(slotsOf(target), 0, move);
  expect(change(target, steps.dropMigration(slotsOf(target), 0, move))).toBe("OK");
  expect(change(target, receive)).toBe(refused);
});

test("slots: FLUSHALL at the target ends a move whose keys are not complete", () => {
  const target = groupWith("none");
  for (const [source, state] of (["receiving", "complete"] as const).entries())
    change(target, [
      slotsOf(target).setIncoming(source, { number: 1, state, slots: parseSlots("5"), parts: 0 }),
    ]);
  target.batch(1000, command(0, "flushall"));
  const states = [0, 1].map((source) => slotsOf(target).incoming(source)?.state);
  expect(states).toEqual(["dropped", "complete"]);
});

test("slots: a key that has expired meanwhile is deleted, and an invalid value is refused", () => {
  const target = groupWith("none");
  change(target, [{ name: "in:0", from: "", to: "1 receiving 5" }]);
  target.batch(1000, command(0, "set", "a", "old"));
  const key = Buffer.from("a");
  const payload = payloadOf(target, "a");
  const writeKey = (expireAt: number, value: Buffer) =>
    write(target, "1 receiving 5", { key, expireAt, payload: value });
  expect(writeKey(0, Buffer.from("?"))).toMatch(/invalid/);
  expect(writeKey(999, payload)).toBe("OK");
  expect(target.databases.database(0).exists(key)).toBe(false);
});
