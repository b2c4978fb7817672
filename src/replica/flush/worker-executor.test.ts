// Goal: sending a job to the worker thread leaves no copy of its keys that nobody can zero.
// Method: a real worker runs every job that has a key. What postMessage does not transfer, it
// serializes, so the message must no longer contain a key afterwards.

import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import threads, { Worker, type WorkerOptions } from "node:worker_threads";
import { expect, onTestFinished, test, vi } from "vitest";
import { sealingKeysBytes } from "../../crypto/batch-sealer.ts";
import type { Job } from "../../storage/store/segments/worker/jobs.ts";
import { WorkerExecutor } from "./worker-executor.ts";

function contains(value: unknown, key: Buffer): boolean {
  if (value instanceof Uint8Array) return value.length > 0 && Buffer.from(value).includes(key);
  return value instanceof Object && Object.values(value).some((part) => contains(part, key));
}

test("worker executor: the keys of a job are transferred, not serialized", async () => {
  const directory = mkdtempSync(`${tmpdir()}/strongroom-`);
  const posted = vi.spyOn(Worker.prototype, "postMessage");
  const executor = new WorkerExecutor();
  onTestFinished(async () => {
    posted.mockRestore();
    await executor.close();
    rmSync(directory, { recursive: true });
  });
  const key = randomBytes(sealingKeysBytes);
  const macKey = randomBytes(32);
  const outerKey = randomBytes(64);
  const path = `${directory}/1`;
  const bytes = new Uint8Array(16);
  const file = { path, hintPath: `${path}.hint`, directory, number: 1, header: bytes };
  const writer = { keyId: 1, node16: 1, epoch: 1, prefix: bytes, chainMac: bytes, sealsMax: 9 };
  const begun = await executor.run({
    type: "begin",
    plan: { ...file, ...writer, subkey: key, macKey, outerKey },
  });
  expect(begun).toMatchObject({ ok: true });
  // These jobs are incomplete, and fail once they have arrived.
  await executor.run({ type: "copy", source: { key, outerKey } } as unknown as Job);
  await executor.run({ type: "hint", macKey, outerKey } as unknown as Job);
  await executor.run({ type: "inspect", macKey, outerKey } as unknown as Job);
  const messages = posted.mock.calls.map(([message]) => message as Job);
  expect(messages.map(({ type }) => type)).toEqual(["begin", "copy", "hint", "inspect"]);
  for (const secret of [key, macKey, outerKey])
    expect(messages.filter((job) => contains(job, secret))).toEqual([]);
});

test("worker executor: the key of a temporary copy is shared, and zeroed on close", async () => {
  const original = Worker;
  let sent = new Uint8Array();
  threads.Worker = class extends original {
    constructor(file: string | URL, options?: WorkerOptions) {
      super(file, options);
      sent = options?.workerData.key;
    }
  };
  syncBuiltinESMExports();
  onTestFinished(() => {
    threads.Worker = original;
    syncBuiltinESMExports();
  });
  const key = randomBytes(32);
  const executor = new WorkerExecutor({ directory: "/copy", key });
  const whileOpen = Buffer.from(sent);
  await executor.close();
  expect(whileOpen).toEqual(key);
  expect(sent.buffer).toBeInstanceOf(SharedArrayBuffer);
  expect(Buffer.from(sent)).toEqual(Buffer.alloc(32));
});
