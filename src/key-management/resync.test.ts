// Goal: a resync repairs the keyring file and the keys in memory, but only on request, and never
// replaces a file that is newer than the log.
// @module-tag virtual-time
import { expect, test } from "vitest";
import type { KeyringFileDocument } from "../control/document.ts";
import { encodeKeyringFile } from "../control/keyring-file.ts";
import { fresh } from "../node/testing/harness.ts";
import { openSingle } from "./testing/group.ts";

const path = "/data/encryption/keys.json";

test("resync: it replaces every wrong file, except a newer one", async () => {
  const { keys, disk, replica } = await openSingle();
  const { keeper, macs } = replica.node;
  const signed = (change: Partial<KeyringFileDocument>) =>
    encodeKeyringFile({ ...keeper.document, ...change }, macs);
  const files = {
    "is not valid": Buffer.from("{"),
    "another cluster": signed({ cluster: Buffer.alloc(16), appliedIndex: 9 }),
    "belongs to node other": signed({ nodeId: "other", appliedIndex: 9 }),
    "at log entry 0": signed({ appliedIndex: 0 }),
  };
  for (const [reason, bytes] of Object.entries(files)) {
    disk.replaceFile(path, bytes);
    expect((await keys.resync(fresh(), false)).steps.join()).toContain(reason);
    expect(disk.readFile(path)).toEqual(bytes);
    await keys.resync(fresh(), true);
    expect(keeper.reread()).toMatchObject({ appliedIndex: 1, nodeId: keeper.document.nodeId });
  }
  expect((await keys.resync(fresh(), false)).steps).toEqual([]);
  disk.unlink(path);
  expect((await keys.resync(fresh(), false)).steps.join()).toContain("it is missing");
  disk.replaceFile(path, signed({ appliedIndex: 2 }));
  await expect(keys.resync(fresh(), true)).rejects.toThrow("SIDECAR_NEWER");
  expect(keeper.reread()?.appliedIndex).toBe(2);
});

test("resync: it unwraps a missing key and drops a retired one, once per request", async () => {
  const { keys, replica } = await openSingle();
  const { keystore } = replica.node;
  await keys.rotate(fresh(), "log", 0);
  await keys.retire(fresh(), 2);
  keystore.add(2, "log", Buffer.alloc(32));
  keystore.drop(5001);
  expect((await keys.proof(2)).clean).toBe(false);
  const request = fresh();
  expect((await keys.resync(request, true)).steps).toHaveLength(2);
  expect([keystore.has(2), keystore.has(5001)]).toEqual([false, true]);
  expect((await keys.resync(request, true)).changed).toBe(false);
});
