// Goal: the survivors of a lost majority neither refuse each other, nor wait in vain.
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { portOffsets } from "../../cluster/machines/addresses.ts";
import { predecessorsAfter, successionProofs } from "../../cluster/machines/successor.ts";
import { systemRandom as random } from "../../platform/crypto/random.ts";
import { issueCredentials } from "../../platform/crypto/x509.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { isSurvivor } from "./backup-checks.ts";
import type { Host } from "./host.ts";
import { requireBestSurvivor } from "./survivors.ts";

const former = { file: {}, secret: Buffer.alloc(32, 1) };

/** @returns the address of a machine whose etcd member has replaced the former authority. */
async function recoveredMachine(): Promise<string> {
  const secret = Buffer.alloc(32, 2);
  const next = { file: { predecessors: predecessorsAfter(former, secret) }, secret };
  const { cert, key } = issueCredentials(secret, "b", random, (one) => successionProofs(next, one));
  const server = createServer({ cert, key }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port - portOffsets.etcdPeers}`;
}

test("survivors: the comparison ends if another one has already recovered", async () => {
  const other = await recoveredMachine();
  const host = {
    secret: former.secret,
    file: { address: "a:1" },
    context: { disk: new MemoryDisk(), random },
    settings: { "etcd-root": "/root" },
    request: {},
    etcdDir: "/etcd",
    kekSpecs: [],
    signal: AbortSignal.timeout(10_000),
    say() {},
    answerWith() {},
  } as unknown as Host;
  const inspectStore = async () => ({ appliedIndex: 7, hasBackup: false });
  await expect(requireBestSurvivor(host, [other], { inspectStore })).rejects.toThrow(
    `${other} has already recovered`,
  );
});

test("survivors: only a lost machine's records in the backup show a running cluster", () => {
  const file = { address: "a:1", nodes: { "a:1": "a", "b:1": "b", "c:1": "c" } };
  const writers = ["a", "b", "c", "unknown"];
  expect(writers.filter((nodeId) => isSurvivor(file, ["b:1"], nodeId))).toEqual(["a", "b"]);
});
