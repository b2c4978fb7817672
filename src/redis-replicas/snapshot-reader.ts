/**
 * Reads the chunks of a snapshot from a worker thread, or from this thread if the node runs
 * without workers.
 * @module
 */
import { extname } from "node:path";
import { Worker } from "node:worker_threads";
import { type ErrorCode, StrongroomError } from "../base/errors.ts";
import { withTimeout } from "../base/timeout.ts";
import type { KeyPurpose } from "../crypto/keystore.ts";
import { dekBytes } from "../crypto/subkey.ts";
import type { NodeContext } from "../replica/node-context.ts";
import { type FrozenPlace, FrozenStore } from "./frozen-store.ts";
import { encodeSnapshot, type SnapshotFormat } from "./snapshot-encoder.ts";

export interface SnapshotReader {
  /** Returns null after the last chunk. Calls must not overlap. @throws as `encodeSnapshot`. */
  next(): Promise<Buffer | null>;
  /** See `FrozenStore.suspects`. It is known once `next` has failed. */
  suspects(): readonly number[];
  /** Resolves when the files are closed and the copies of the keys are gone. */
  close(): Promise<void>;
}

export interface WorkerInput {
  readonly place: FrozenPlace;
  readonly format: SnapshotFormat;
  /** `raw` is shared memory, so that no copy of a key is left in a message. */
  readonly keys: readonly { keyId: number; purpose: KeyPurpose; raw: Uint8Array }[];
}

export type WorkerRequest = "next" | "close";

export type WorkerReply =
  | { readonly chunk: Uint8Array | null }
  | { readonly code: ErrorCode; readonly detail: string; readonly suspects: readonly number[] };

/** A worker that has not closed after this time, for example while indexing, is terminated. */
const closeMsMax = 2000;

class WorkerReader implements SnapshotReader {
  private readonly node: NodeContext;
  private readonly input: WorkerInput;
  private readonly worker: Worker;
  private readonly exited: Promise<void>;
  private answer: (reply: WorkerReply) => void = () => {};
  private failedSegments: readonly number[] = [];
  private death: WorkerReply | null = null;

  constructor(node: NodeContext, input: WorkerInput) {
    // Source files end in .ts, whereas those in a bundle or a package end in .js.
    const file = new URL(`snapshot-worker${extname(import.meta.url)}`, import.meta.url);
    this.node = node;
    this.input = input;
    this.worker = new Worker(file, { execArgv: [], argv: [], workerData: input });
    this.worker.on("message", (reply: WorkerReply) => this.answer(reply));
    this.worker.on("error", (error: NodeJS.ErrnoException) => this.die(error.code ?? error.name));
    this.exited = new Promise((resolve) => {
      this.worker.on("exit", (code) => {
        this.die(`exit ${code}`);
        resolve();
      });
    });
  }

  private die(reason: string): void {
    const detail = `the snapshot's worker thread has stopped: ${reason}`;
    this.death ??= { code: "REDIS_REPLICA_FAILED", detail, suspects: [] };
    this.answer(this.death);
  }

  async next(): Promise<Buffer | null> {
    const { promise, resolve } = Promise.withResolvers<WorkerReply>();
    this.answer = resolve;
    this.worker.postMessage("next" satisfies WorkerRequest);
    const reply = this.death ?? (await promise);
    if ("code" in reply) {
      this.failedSegments = reply.suspects;
      throw new StrongroomError(reply.code, reply.detail);
    }
    const { chunk } = reply;
    return chunk && Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
  }

  suspects(): readonly number[] {
    return this.failedSegments;
  }

  async close(): Promise<void> {
    this.worker.postMessage("close" satisfies WorkerRequest);
    await withTimeout(this.node.scheduler, closeMsMax, this.exited);
    await this.worker.terminate();
    for (const { raw } of this.input.keys) raw.fill(0);
  }
}

function inlineReader(node: NodeContext, place: FrozenPlace, format: SnapshotFormat) {
  const store = new FrozenStore(node, node.keystore, place);
  const chunks = encodeSnapshot(store, format);
  return {
    async next(): Promise<Buffer | null> {
      await node.scheduler.yieldNow();
      return chunks.next().value ?? null;
    },
    suspects: () => store.suspects,
    close(): Promise<void> {
      chunks.return(null);
      return store.close();
    },
  };
}

/** @throws as `FrozenStore`. With a worker, the first `next` throws instead. */
export async function openSnapshotReader(
  node: NodeContext,
  place: FrozenPlace,
  format: SnapshotFormat,
): Promise<SnapshotReader> {
  const { keystore, options } = node;
  if (options.worker === false) return inlineReader(node, place, format);
  const needed = keystore.list().filter(({ purpose }) => ["storage", "index"].includes(purpose));
  const keys = needed.map((key) => ({
    ...key,
    raw: new Uint8Array(new SharedArrayBuffer(dekBytes)),
  }));
  await Promise.all(
    keys.map(({ keyId, raw }) => keystore.lend(keyId, async (dek) => raw.set(dek))),
  );
  return new WorkerReader(node, { place, format, keys });
}
