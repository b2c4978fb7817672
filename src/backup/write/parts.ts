/**
 * Encrypts parts in small steps, and uploads a few at a time. Their buffers are reused, so memory
 * use does not depend on the amount of data.
 * @module
 */
import { objectIdBytes, objectName, type TimelineName } from "../../formats/backup/names.ts";
import { type Part, sealedPartBytes, sealPart } from "../../formats/backup/part.ts";
import { keyBytes } from "../../platform/crypto/primitives.ts";
import type { Task } from "./context.ts";

const uploadsMax = 3;

export interface PartsPlan {
  readonly place: TimelineName;
  readonly kind: "data" | "entries";
  readonly writerEpoch: number;
  /** The plaintext size of a full part. */
  readonly partBytes: number;
  /** Unused buffers, all of this size. */
  readonly free: Buffer[];
}

export class Parts {
  private readonly task: Task;
  private readonly plan: PartsPlan;
  private readonly running = new Set<Promise<void>>();

  /** A failed upload aborts the scope. */
  constructor(task: Task, plan: PartsPlan) {
    this.task = task;
    this.plan = plan;
  }

  /**
   * Resolves once the part is encrypted.
   * @param fill - Fills `target` with the plaintext that starts at the offset `from`.
   * @returns the part, and a promise that resolves with true once it has been uploaded.
   */
  async add(bytes: number, fill: (target: Buffer, from: number) => void) {
    const { task, running } = this;
    const { place, kind, writerEpoch, partBytes, free } = this.plan;
    const { random, primitives } = task.context.replica.node;
    while (running.size >= uploadsMax) await Promise.race(running);
    task.signal.throwIfAborted();
    const id = random.bytes(objectIdBytes).toString("hex");
    const part: Part = { writerEpoch, id, bytes, key: random.bytes(keyBytes) };
    const buffer = free.pop() ?? Buffer.allocUnsafeSlow(sealedPartBytes(partBytes));
    const object = buffer.subarray(0, sealedPartBytes(bytes));
    for (const _ of sealPart(primitives, part, object, fill)) await task.yieldNow();
    const job = task.context.jobs[kind === "data" ? "base" : "entries"];
    const stored = task.upload(job, objectName(place, kind, part), object).then(
      () => free.push(buffer) > 0,
      (error: Error) => {
        task.abort(error);
        return false;
      },
    );
    const ended: Promise<void> = stored.then(() => void running.delete(ended));
    running.add(ended);
    return { part, stored };
  }

  /** Resolves when all parts have been uploaded. */
  async done(): Promise<void> {
    await Promise.all(this.running);
    this.task.signal.throwIfAborted();
  }
}
