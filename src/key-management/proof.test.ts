// Goal: a proof can be verified without its node, and a change to any field is detected.
// @module-tag virtual-time

import { expect, test, vi } from "vitest";
import { StrongroomError } from "../base/errors.ts";
import { Keystore } from "../crypto/keystore.ts";
import { openKeyMaterial } from "../node/key-material.ts";
import { fresh, openTestNode, smallOptions } from "../node/testing/harness.ts";
import { nodePrimitives } from "../platform/crypto/node.ts";
import { systemRandom } from "../platform/crypto/random.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import type { Proof } from "../replica/api/key-api.ts";
import { checkProof } from "./proof-check.ts";
import { openSingle, placesOf } from "./testing/group.ts";
import { Providers } from "./testing/providers.ts";

async function made(): Promise<{ disk: MemoryDisk; keks: Providers; proof: Proof }> {
  const disk = new MemoryDisk();
  const keks = new Providers();
  const node = await openTestNode(disk, { keks: ["test:a"] }, { openKek: keks.open });
  await node.run("set", "k", "v");
  await node.node.keys.rotate("1".repeat(32), "storage", 0);
  const proof = await node.node.keys.proof(1);
  await node.node.close();
  return { disk, keks, proof };
}

test("proof: an active key is never clean, and the counts match the data", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  await node.run("set", "k", "v");
  await node.node.checkpoint();
  const proof = await node.node.keys.proof(1);
  expect([proof.clean, proof.state]).toEqual([false, "active"]);
  const counts = new Map(proof.counted.map(({ surface, count }) => [surface, count]));
  expect(counts.get("store segment")).toBeGreaterThan(0);
  expect(counts.get("wrap in sidecar")).toBe(1);
  expect(counts.get("wrap in control records")).toBe(1);
  await expect(node.node.keys.proof(9)).rejects.toMatchObject({ code: "CONTROL_KEY_UNKNOWN" });
  await node.node.close();
});

test("proof: it and its directory are verified despite a key service's rate limit", async () => {
  const { disk, keks, proof } = await made();
  const kek = await keks.open("test:a");
  const { unwrap } = kek;
  let calls = 0;
  kek.unwrap = async (...all) => {
    if (++calls === 3) throw new StrongroomError("KEK_UNAVAILABLE");
    return unwrap(...all);
  };
  const deps = { disk, primitives: nodePrimitives, keks: [kek], random: systemRandom };
  expect(await checkProof(deps, "/data", JSON.stringify(proof))).toEqual(proof);
  calls = 0;
  const options = { ...smallOptions, encryption: "on" } as const;
  (await openKeyMaterial(options, { ...deps, reading: true }, null)).keystore.close();
});

test("proof: it is verified offline, and every changed field is refused", async () => {
  const { disk, keks, proof } = await made();
  const deps = { disk, primitives: nodePrimitives, keks: [await keks.open("test:a")] };
  const check = (value: unknown) => checkProof(deps, "/data", JSON.stringify(value));
  expect(await check(proof)).toEqual(proof);
  // The order of the fields does not matter.
  expect(await check(Object.fromEntries(Object.entries(proof).reverse()))).toEqual(proof);
  const changed: unknown[] = Object.entries(proof).map(([name, value]) => {
    const other =
      typeof value === "number" ? value + 1 : typeof value === "boolean" ? !value : `${value}0`;
    return { ...proof, [name]: name === "counted" ? proof.counted.slice(1) : other };
  });
  changed.push({ ...proof, counted: proof.counted.map((one) => ({ ...one, count: 0 })) });
  for (const one of [...changed, {}, null, 7, []])
    await expect(check(one)).rejects.toMatchObject({
      code: expect.stringMatching(/KEY_PROOF_INVALID|CRYPTO_KEY_UNKNOWN|CRYPTO_KEY_PURPOSE/),
    });
  await expect(checkProof(deps, "/data", "{")).rejects.toMatchObject({ code: "KEY_PROOF_INVALID" });
});

test("proof: an active key without data is not clean; its copies in the log count", async () => {
  const node = await openSingle();
  await node.keys.rotate(fresh(), "peer", 0);
  expect((await node.keys.proof(5002)).clean).toBe(false);
  for (const keyId of [5001, 5002])
    expect(await placesOf(node, keyId)).toContain("wrap in log entries");
});

test("proof: a database without keys cannot sign one", async () => {
  const { keys } = await openSingle({ encryption: "off" });
  await expect(keys.proof(0)).rejects.toThrow("CONTROL_NOT_BOOTSTRAPPED");
});

test("proof: it is verified only with the authentic keyring file of its cluster", async () => {
  const { disk, keks, proof } = await made();
  const deps = { disk, primitives: nodePrimitives, keks: [await keks.open("test:a")] };
  const check = (change: object) =>
    checkProof(deps, "/data", JSON.stringify({ ...proof, ...change }));
  await expect(check({ clusterId: "00" })).rejects.toThrow("another cluster");
  await expect(check({ macKeyId: 9 })).rejects.toThrow("CRYPTO_KEY_UNKNOWN");
  await expect(check({ unchecked: ["more"] })).rejects.toThrow("KEY_PROOF_INVALID");
  const path = "/data/encryption/keys.json";
  const edited = disk.readFile(path).toString().replace('"generation": 0', '"generation": 1');
  disk.replaceFile(path, Buffer.from(edited));
  using add = vi.spyOn(Keystore.prototype, "add");
  await expect(check({})).rejects.toThrow("SIDECAR_TAMPERED");
  expect((add.mock.contexts[0] as Keystore).list()).toEqual([]);
  disk.unlink(path);
  await expect(check({})).rejects.toThrow("SIDECAR_MISSING");
});

test("proof: its MAC covers each field of each count", async () => {
  const { disk, keks, proof } = await made();
  const deps = { disk, primitives: nodePrimitives, keks: [await keks.open("test:a")] };
  for (const change of [{ surface: "other" }, { count: 99 }, { bytes: 99 }, { files: ["other"] }]) {
    const counted = proof.counted.with(0, { ...proof.counted[0], ...change });
    await expect(checkProof(deps, "/data", JSON.stringify({ ...proof, counted }))).rejects.toThrow(
      "KEY_PROOF_INVALID",
    );
  }
});
