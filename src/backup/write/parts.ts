/**
 * Encrypts parts in small steps, and uploads a few at a time. Their buffers are reused, so memory
 * use does not depend on the amount of data.
 * @module
 */

import { hasFeature } from "../../base/feature-level.ts";
import { makeRoom } from "../../base/garbage.ts";
import { objectIdBytes, objectName, type TimelineName } from "../../formats/backup/names.ts";
import { type Part, sealedPartBytes, sealPart } from "../../formats/backup/part.ts";
import { keyBytes, nonceKeyBytes } from "../../platform/crypto/primitives.ts";
import type { Scope } from "./context.ts";

const uploadsMax = 3;

interface PartsPlan {
  readonly place: TimelineName;
  readonly kind: "data" | "entries";
  readonly writerEpoch: number;
  /** The level of the content, so that an older version can restore a time before an upgrade. */
  readonly featureLevel: number;
  /** The plaintext size of a full part. */
  readonly partBytes: number;
  /** Unused buffers, all of this size. */
  readonly free: Buffer[];
}

export class Parts {
  private readonly scope: Scope;
  private readonly plan: PartsPlan;
  private readonly running = new Set<Promise<void>>();

  /** A failed upload aborts the scope. */
  constructor(scope: Scope, plan: PartsPlan) {
    this.scope = scope;
    this.plan = plan;
  }

  /**
   * Resolves once the part is encrypted.
   * @param fill - Fills `target` with the plaintext that starts at the offset `from`.
   * @returns the part, and a promise that resolves with true once it has been uploaded.
   */
  async add(bytes: number, fill: (target: Buffer, from: number) => void) {
    const { scope, running } = this;
    const { place, kind, writerEpoch, featureLevel, partBytes, free } = this.plan;
    const { random, primitives } = scope.context.replica.node;
    while (running.size >= uploadsMax) await Promise.race(running);
    scope.signal.throwIfAborted();
    // An upload leaves a copy of the part behind.
    makeRoom(bytes);
    const id = random.public(objectIdBytes).toString("hex");
    const part: Part = { writerEpoch, id, bytes, key: random.secret(keyBytes, "part-key") };
    const buffer = free.pop() ?? Buffer.allocUnsafeSlow(sealedPartBytes(partBytes));
    const object = buffer.subarray(0, sealedPartBytes(bytes));
    const derives = hasFeature(featureLevel, "derived-part-nonces");
    const nonceKeys = derives ? random.secret(nonceKeyBytes, "part-nonces") : null;
    for (const _ of sealPart(primitives, part, object, fill, nonceKeys)) await scope.yieldNow();
    const job = scope.context.jobs[kind === "data" ? "base" : "entries"];
    const stored = scope.upload(job, objectName(place, kind, part), object).then(
      () => free.push(buffer) > 0,
      (error: Error) => {
        scope.abort(error);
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
    this.scope.signal.throwIfAborted();
  }
}
