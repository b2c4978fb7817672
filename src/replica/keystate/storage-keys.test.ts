// Goal: the store writes only under a key that is not fenced and has a registration of this node,
// and never in plaintext once that is forbidden.
import { expect, test } from "vitest";
import { activate, add, clusterAfter, fence } from "../../control/testing/cluster.ts";
import { Keystore } from "../../crypto/keystore.ts";
import { nodePrimitives } from "../../platform/crypto/node.ts";
import { StorageKeyProvider } from "./storage-keys.ts";

const providerOf = (refusesPlaintext: boolean) =>
  new StorageKeyProvider(new Keystore(nodePrimitives), 0, 7, refusesPlaintext);

function expectNoWrites(keys: StorageKeyProvider): void {
  expect(keys.mayWrite).toBe(false);
  expect(() => keys.active()).toThrow("not registered");
}

test("storage keys: an encrypted store writes nothing before the bootstrap is applied", () => {
  expectNoWrites(providerOf(true));
  expect(providerOf(false).active().keyId).toBe(0);
});

test("storage keys: a node keeps its registered key until it has a newer one, or a fence", () => {
  const world = clusterAfter({ kind: "enable-storage" });
  const keys = Object.assign(providerOf(false), { state: world.state });
  expectNoWrites(keys);
  keys.registered(1, 5);
  world.change(add(4, "storage", 1));
  world.change(activate(4, "storage", 1));
  expect(keys.active()).toEqual({ keyId: 1, node16: 7, epoch: 5 });
  world.change(fence(1));
  expectNoWrites(keys);
  keys.registered(4, 1);
  keys.registered(9, 1);
  expect(keys.active()).toEqual({ keyId: 4, node16: 7, epoch: 1 });
  expect(keys.signing()).toEqual({ keyId: 4, sealed: true });
});
