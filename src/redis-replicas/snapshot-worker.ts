/**
 * A worker thread that encodes one snapshot, because indexing and decrypting a large store would
 * block the main thread. It answers each request with the next chunk. `snapshot-reader.ts` starts
 * it as a module of its own.
 * @module
 */
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { Keystore } from "../crypto/keystore.ts";
import { loadPrimitives } from "../platform/crypto/primitives.ts";
import { systemRandom } from "../platform/crypto/random.ts";
import { NodeDisk } from "../platform/disk/disk.ts";
import { systemScheduler } from "../platform/process/scheduler.ts";
import { failureOf } from "./errors.ts";
import { FrozenStore } from "./frozen-store.ts";
import { encodeSnapshot } from "./snapshot-encoder.ts";
import type { WorkerInput, WorkerReply, WorkerRequest } from "./snapshot-reader.ts";

// The same value as in bin/strongroom.ts.
Buffer.poolSize = 8192;
const port = parentPort as MessagePort;
const { place, format, keys } = workerData as WorkerInput;
const primitives = loadPrimitives();
const keystore = new Keystore(primitives);
for (const { keyId, purpose, raw } of keys) {
  keystore.add(keyId, purpose, raw);
  raw.fill(0);
}

let store: FrozenStore | null = null;

function* encode(): Generator<Buffer> {
  const disk = new NodeDisk();
  const system = { disk, primitives, scheduler: systemScheduler, random: systemRandom };
  store = new FrozenStore(system, keystore, place);
  yield* encodeSnapshot(store, format);
}

const chunks = encode();

function nextReply(): WorkerReply {
  try {
    const { done, value } = chunks.next();
    return { chunk: done === true ? null : new Uint8Array(value) };
  } catch (error) {
    const { code, detail } = failureOf(error);
    return { code, detail, suspects: store?.suspects ?? [] };
  }
}

async function close(): Promise<void> {
  keystore.close();
  await store?.close();
  port.close();
}

port.on("message", (request: WorkerRequest) => {
  if (request === "close") void close();
  else port.postMessage(nextReply());
});
