// Goal: the in-memory store passes the shared store suite, except for durability.
import { expect, test } from "vitest";
import { requireDurableControl } from "../capability.ts";
import { storeSuite } from "../suite.ts";
import { MemoryStore } from "./store.ts";

storeSuite("memory", () => ({ durable: false, open: async () => new MemoryStore() }));

test("store: a store without durable control records is refused with a typed error", () => {
  expect(() => requireDurableControl(new MemoryStore())).toThrow(
    expect.objectContaining({ code: "STORE_CONTROL_UNSUPPORTED" }),
  );
});
