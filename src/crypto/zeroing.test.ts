// Goal: no operation leaves a copy of a key or a key name in memory.
// Method: record the buffers and the cipher contexts that it creates, and examine them afterwards.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { nodePrimitives } from "../platform/crypto/node.ts";
import type { Primitives } from "../platform/crypto/primitives.ts";
import { randomFrom } from "../platform/crypto/random.ts";
import { inlineVolumes } from "../platform/testing/memory-volumes.ts";
import { BatchSealer } from "./batch-sealer.ts";
import { systemDeps } from "./kek/deps.ts";
import { openKek } from "./kek/open.ts";
import { readSecretText } from "./kek/secrets.ts";
import { Keystore } from "./keystore.ts";
import { PhysicalKeys } from "./physical-keys.ts";
import { Signer } from "./signature.ts";

const secret = Buffer.alloc(32, "a secret.");
const threeKeys = Buffer.concat([secret, secret, secret]);
const directory = mkdtempSync(join(tmpdir(), "strongroom-zeroing-"));
afterAll(() => rmSync(directory, { recursive: true }));
const path = join(directory, "secret");
writeFileSync(path, secret, { mode: 0o600 });

const volumes = inlineVolumes();

const useKek = (spec: string) => async (primitives: Primitives) => {
  const environment = { KEK: secret.toString("hex") };
  const kek = await openKek(spec, { ...systemDeps(), primitives, environment, volumes });
  const binding = Buffer.alloc(21);
  (await kek.unwrap(await kek.wrap(secret, binding), binding)).fill(0);
  kek.close();
};

const operations: Record<string, (primitives: Primitives) => unknown> = {
  "a KEK file": useKek(`file:${path}`),
  "a KEK variable": useKek("env:KEK"),
  "a credential file": () => readSecretText(volumes, path),
  "a signer": () => new Signer(Buffer.from(secret)),
  "a sealer": (primitives) => new BatchSealer(primitives, threeKeys, Buffer.alloc(0)).dispose(),
  "a random seed": () =>
    randomFrom({ generators: [(seed) => seed.set(secret)], moment: () => "" }).secret(32, "kek"),
  "a lent key": async (primitives) => {
    const keystore = new Keystore(primitives);
    keystore.add(1, "log", secret);
    await keystore.lend(1, async (raw) => expect(raw.equals(secret)).toBe(true));
    await keystore.lend(1, () => Promise.reject()).catch(() => {});
    keystore.close();
  },
  "a prefetched name": (primitives) => {
    const keys = new PhysicalKeys(primitives, secret, 0);
    keys.prefetch(1, secret, 0, secret.length);
    const hashes = keys.prefetched();
    keys.dispose();
    expect(hashes.some(Boolean)).toBe(false);
  },
};

test.each(Object.entries(operations))("zeroing: %s leaves nothing behind", async (_, operation) => {
  const contexts = new Set<object>();
  const tracked = <Key extends { dispose(): void }>(key: Key): Key => {
    const dispose = key.dispose.bind(key);
    contexts.add(key);
    return Object.assign(key, { dispose: () => contexts.delete(key) && dispose() });
  };
  using spies = new DisposableStack();
  const allocators = (["alloc", "allocUnsafe", "allocUnsafeSlow", "from", "concat"] as const).map(
    (name) => spies.use(vi.spyOn(Buffer, name)),
  );
  await operation({
    ...nodePrimitives,
    aead: (...args) => tracked(nodePrimitives.aead(...args)),
    nonces: (...args) => tracked(nodePrimitives.nonces(...args)),
    mac: (...args) => tracked(nodePrimitives.mac(...args)),
  });
  const buffers = allocators.flatMap(({ mock }) =>
    mock.results.map(({ value }) => value as Buffer),
  );
  expect(buffers.filter((buffer) => buffer.includes(secret))).toEqual([]);
  expect(contexts.size).toBe(0);
});
