// @module-tag virtual-time
import { expect, test } from "vitest";
import { compare } from "./compare.ts";

const keys = 300;

/** @param scannedAt - The number of keys that the node has hashed at each step. */
async function finishes(scannedAt: (step: number) => number): Promise<boolean> {
  let step = 0;
  const compareReplicas = async () => {
    const scanned = scannedAt(step++);
    const replicas = [{ nodeId: "a", scanned, keys, variant: 0, failure: "" }];
    return { isDone: scanned === keys, index: 0, replicas };
  };
  return (await compare({ compareReplicas }, { show() {}, end() {} })) !== null;
}

test("a long comparison that has to start again still finishes", async () => {
  expect(await finishes((step) => (step < 200 ? step : step - 200))).toBe(true);
});

test("a comparison gives up if it is stuck, or keeps starting again", async () => {
  expect(await finishes((step) => Math.min(step, 10))).toBe(false);
  expect(await finishes((step) => step % 10)).toBe(false);
});
