// Goal: a restart after any entry restores the same state, and rows that contradict each other are
// refused.
// Method: break one invariant in a state, or one byte in its rows, and expect that very complaint.
import { expect, test } from "vitest";
import { detailMax } from "./history.ts";
import { startsPerRow } from "./positions.ts";
import { type ControlRow, controlTables, takeChangedRecords, toRecords } from "./records.ts";
import { fromRecords, wrappedKeysOfRow } from "./restore.ts";
import { type ControlState, placeOf } from "./state.ts";
import {
  activate,
  add,
  Cluster,
  clearCluster,
  clusterAfter,
  cutovers,
  fence,
  nodeA,
  nodeB,
  outcomeText,
  retire,
  salt,
  unsignedEntry,
  wrappedKeysOf,
} from "./testing/cluster.ts";
import { rowName } from "./testing/store-image.ts";
import { deps } from "./testing/world.ts";

test("restore: after each entry, the changed rows suffice to restore the whole state", () => {
  const world = new Cluster();
  const { state } = world;
  const steps = [
    () => world.apply(unsignedEntry()),
    () => world.bootstrap(),
    () => world.register(2, nodeB, 1, 20),
    () => world.register(2, nodeB, 2, 21),
    ...[...cutovers, add(4, "log", 2), activate(4, "log", 2)].map((one) => () => world.change(one)),
    ...[fence(2), retire(2)].map((one) => () => world.change(one, 10, 4)),
  ];
  const store = new Map<string, ControlRow>();
  for (const step of steps) {
    expect(outcomeText(step())).toBe("accepted");
    state.starts.note(world.index, BigInt(world.index));
    for (const row of takeChangedRecords(state)) store.set(rowName(row), row);
    const restored = fromRecords([...store.values()].reverse(), deps);
    expect([...restored.history.events.keys()]).toEqual([...state.history.events.keys()]);
    restored.history.expected = 0;
    expect(restored).toEqual({ ...state, clearIndexKey: null });
  }
});

test("restore: the rows of session starts may come in any order", () => {
  const { state } = clusterAfter();
  for (let index = 1; index <= startsPerRow + 1; index++) state.starts.note(index, BigInt(index));
  const { starts } = fromRecords(toRecords(state).reverse(), deps);
  expect(starts.position(300)).toEqual(state.starts.position(300));
});

test("restore: the wrapped keys can be read from a single row", () => {
  expect(wrappedKeysOfRow(toRecords(clusterAfter().state)[0].value)).toEqual(wrappedKeysOf(1));
});

type Part = (state: ControlState) => object | null | undefined;
const whole: Part = (state) => state;
const keyRow =
  (id: number): Part =>
  (state) =>
    state.keys.get(id);
const writer: Part = (state) => state.writer(1, nodeA.node16);
const incarnation =
  (dek: number): Part =>
  (state) =>
    state.incarnations.get(placeOf(dek, nodeA.node16));
const event: Part = (state) => state.history.events.get(2);
const starts: Part = (state) => state.starts.rows.get(1);
const request = Buffer.alloc(16).fill(1, 8);

/** Log key 4 has replaced key 2, under which node B still has a session. */
function rotated(): ControlState {
  const world = clusterAfter(add(4, "log", 2));
  world.register(2, nodeB, 1, 20);
  world.change(activate(4, "log", 2));
  Object.assign(world.state.history.events.get(1)!, { request });
  world.state.starts.note(1, 7n);
  return world.state;
}

test.each<[string, Part, object]>([
  ["state of key 2", keyRow(2), { state: "unknown" }],
  ["a wrapped copy of retired key", keyRow(2), { state: "retired" }],
  ["FORMAT_RANGE", keyRow(2), { wrappedKeys: [] }],
  ["indexes of key 2", keyRow(2), { created: 0 }],
  ["indexes of key 4", keyRow(4), { activated: 1 }],
  ["active without an entry", keyRow(4), { activated: 0 }],
  ["2 active log keys", keyRow(2), { state: "active" }],
  ["an open session under a fenced key", keyRow(2), { state: "fenced" }],
  ["in the wrong slot", writer, { fullNodeId: nodeB.fullNodeId }],
  ["epochs of a writer row", writer, { firstSeen: 0 }],
  ["epochs of a writer row", writer, { firstSeen: 2 }],
  ["without a registry row", writer, { lastSeen: 2 }],
  ["a session under a storage key", incarnation(1), { open: true }],
  ["a session under a storage key", incarnation(1), { lastSeq: 1 }],
  ["two incarnations with one session", incarnation(2), { salt: salt(10) }],
  ["two open sessions", incarnation(2), { open: true }],
  ["history event", event, { kind: "unknown" }],
  ["detail of an event", event, { detail: "x".repeat(detailMax + 1) }],
  ["a request twice", event, { request }],
  ["size of a row", starts, { length: 0 }],
  ["size of a row", starts, Array(startsPerRow + 1).fill({ index: 1, session: 7n })],
  ["order of session starts", starts, Array(2).fill({ index: 1, session: 7n })],
  ["order of session starts", starts, [{ index: 2, session: 7n }]],
  ["both plaintext and wrapped", whole, { clearIndexKeyId: 3 }],
  ["under an unknown key", whole, { keys: new Map() }],
])("restore: a state is refused with %j (%#)", (complaint, part, change) => {
  const state = rotated();
  Object.assign(part(state)!, change);
  const rows = toRecords(state);
  expect(() => fromRecords(rows, deps)).toThrow(complaint);
});

test("restore: an unencrypted database has neither keys nor cutovers", () => {
  for (const change of [
    { keys: new Map([[2, rotated().keys.get(2)]]) },
    { storageCutover: 1, logCutover: 1 },
  ]) {
    const rows = toRecords(Object.assign(clearCluster().state, change));
    expect(() => fromRecords(rows, deps)).toThrow("without a bootstrap");
  }
});

/** Returns a restore of rows in which `edit` has changed the first one of a table. */
function restoreWith(table: number, edit: (row: ControlRow, all: ControlRow[]) => unknown) {
  const rows = toRecords(rotated()).map((row) => ({ ...row, key: Buffer.from(row.key) }));
  edit(rows.find((row) => row.table === table)!, rows);
  return () => fromRecords(rows, deps);
}

test.each(Object.entries(controlTables))("restore: a row of %s has an exact form", (_, table) => {
  expect(restoreWith(table, ({ key }) => key.fill(0, 0, 1))).toThrow("key of");
  expect(restoreWith(table, (row, all) => all.push({ ...row, table: 15 }))).toThrow("table 15");
  for (const part of ["key", "value"] as const) {
    const lengthen = (row: ControlRow) =>
      Object.assign(row, { [part]: Buffer.concat([row[part], Buffer.of(0)]) });
    expect(restoreWith(table, lengthen)).toThrow("CONTROL_RECORDS_DAMAGED");
  }
});

test("restore: values that the encoder cannot produce are refused", () => {
  const { keyring, registry, incarnations, meta, history } = controlTables;
  expect(restoreWith(keyring, ({ value }) => value.fill(2, 0, 1))).toThrow("version");
  expect(restoreWith(incarnations, ({ value }) => value.fill(2, value.length - 1))).toThrow("flag");
  expect(restoreWith(meta, ({ value }) => value.fill(0, 17, 25))).toThrow("keyring index 0");
  expect(restoreWith(history, ({ key }) => key.fill(0, key.length - 1))).toThrow("history event");
  for (const table of [keyring, registry, incarnations, history])
    expect(restoreWith(table, (row, all) => all.push(row))).toThrow("duplicate");
});
