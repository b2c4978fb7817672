// Goal: the entries that create a database or its keys are accepted only if every field fits.
import { expect, test } from "vitest";
import { thisBuild } from "../base/feature-level.ts";
import {
  type Bootstrap,
  controlOpcodes,
  decodeBootstrap,
  encodeBootstrap,
} from "../formats/codec/control.ts";
import {
  bootstrapBody,
  bootstrapEntry,
  Cluster,
  clearCluster,
  clearStart,
  clusterAfter,
  entryOf,
  nodeA,
  outcomeText,
  registrationOf,
  sessionOf,
  unsignedEntry,
} from "./testing/cluster.ts";

const registrations = [registrationOf(2, nodeA, 1, 1), registrationOf(1, nodeA, 1, 2)];
const { levelMax } = thisBuild;

function bootstrapWith(change: Partial<Bootstrap>, saltByte = 1) {
  const body = encodeBootstrap({ ...decodeBootstrap(bootstrapBody(registrations)), ...change });
  return entryOf(controlOpcodes.bootstrap, body, { session: sessionOf(saltByte), seq: 0 });
}

test.each([
  ["the session of a storage key", bootstrapWith({}, 2), "alarm out-of-session"],
  [
    "an unknown level",
    bootstrapWith({ sealed: true, level: levelMax + 1 }),
    "halt CONTROL_FEATURE_UNKNOWN",
  ],
  [
    "an unknown level, unencrypted",
    unsignedEntry({ ...clearStart, level: levelMax + 1 }),
    "halt CONTROL_FEATURE_UNKNOWN",
  ],
  ["another session", unsignedEntry(clearStart, 8), "alarm out-of-session"],
  ["a sequence number", unsignedEntry(clearStart, 9, 1), "alarm out-of-session"],
  [
    "a registration under a key",
    unsignedEntry({ ...clearStart, registration: registrationOf(2, nodeA, 1, 9) }),
    "alarm out-of-session",
  ],
  ["another change", unsignedEntry({ kind: "enable-log" }), "alarm unauthenticated"],
])("first entry: with %s, it creates nothing", (_, entry, outcome) => {
  const world = new Cluster();
  expect(world.unchanged(() => outcomeText(world.apply(entry)))).toBe(outcome);
});

test("first entry: it sets the feature level", () => {
  for (const entry of [
    bootstrapWith({ sealed: true, level: levelMax }),
    unsignedEntry({ ...clearStart, level: levelMax }),
  ]) {
    const world = new Cluster();
    world.apply(entry);
    expect(world.state.featureLevel).toBe(levelMax);
  }
});

test("first entry: no plaintext session opens before it, or in another cluster", () => {
  expect(outcomeText(new Cluster().register(0, nodeA, 1, 1, null, null))).toBe(
    "refused CONTROL_KEY_UNKNOWN",
  );
  const world = new Cluster();
  world.state.cluster = Buffer.alloc(16);
  expect(outcomeText(world.apply(unsignedEntry()))).toBe("alarm other-cluster");
});

test("bootstrap: afterwards, even an authentic plaintext index key is ignored", () => {
  const world = clusterAfter();
  expect(world.unchanged(() => outcomeText(world.change(clearStart)))).toBe(
    "alarm unauthenticated",
  );
});

test("bootstrap: it cannot declare plaintext encrypted, and zeroes the plaintext key", () => {
  const world = clearCluster();
  const { clearIndexKey } = world.state;
  expect(world.state.bornEncrypted).toBe(false);
  expect(outcomeText(world.apply(bootstrapWith({ sealed: true })))).toBe(
    "refused CONTROL_CUTOVER_ORDER",
  );
  world.apply(bootstrapEntry());
  expect(clearIndexKey).toEqual(Buffer.alloc(32));
});

test("bootstrap: a refusal identifies the registration that caused it", () => {
  const registration = registrationOf(5001, nodeA, 1, 3);
  const { effects } = new Cluster().apply(
    bootstrapWith({ registrations: [...registrations, registration] }),
  );
  expect(effects.refusedLoads).toMatchObject([{ registration, code: "CONTROL_KEY_PURPOSE" }]);
});
