/**
 * Reads the body of an SQS request. Hazard: the signature covers the body, so a large body needs
 * memory before its sender is known, and someone who knows only the id of an access key could hold
 * that memory by never finishing. While other requests are waiting for memory, an upload must
 * therefore make steady progress, or it is rejected.
 * @module
 */

import type { IncomingMessage } from "node:http";
import { makeRoom } from "../../base/garbage.ts";
import { queueRequestBytesFor } from "../../base/memory-budget.ts";
import { SqsError } from "../sqs/errors.ts";
import { freeBytesMax, MemoryLimiter } from "../sqs/memory-limiter.ts";
import type { Exchange, SqsReply, SqsRequest } from "../sqs/protocol/http.ts";
import type { SqsService } from "../sqs/service/service.ts";

export type Head = Omit<SqsRequest, "body">;

/** A message can be up to 1 MiB, and JSON may encode a byte as six characters. */
const bodyBytesMax = 7 << 20;
/** The chunks, their concatenation, its text and the parsed message all become garbage. */
const bodyCopies = 4;
/**
 * A rejected body is read up to this length, because most clients read no reply until they have
 * sent it all.
 */
const skippedBytesMax = 64 << 20;
/**
 * An upload is considered slow if, at its current speed, the whole body would take longer than
 * this.
 */
const uploadMsMax = 15_000;
const checkEveryMs = 500;
/** A single check is not enough, because the node may have been too busy to read in between. */
const slowChecksMax = 2;

const tooLarge = (): SqsError =>
  new SqsError("RequestEntityTooLarge", `The request is longer than ${bodyBytesMax} bytes.`);

const tooSlow = (): SqsError =>
  new SqsError(
    "ServiceUnavailable",
    "The request body arrived too slowly while other requests were waiting for memory. The " +
      "request had no effect. Try again, with fewer large requests at a time.",
  );

export class BodyReader {
  private readonly service: SqsService;
  private readonly limiter: MemoryLimiter;

  constructor(service: SqsService) {
    this.service = service;
    this.limiter = new MemoryLimiter(queueRequestBytesFor(service.memoryBytes));
  }

  /**
   * Reads a request to its end. A large request must first present an access key, and then wait for
   * free memory.
   * @param reservation - The memory for the body is released when this ends.
   * @param done - Receives the body, or the reply that rejects it.
   */
  read(
    request: IncomingMessage,
    head: Head,
    reservation: Exchange,
    done: (body: Buffer | SqsReply) => void,
  ): void {
    const stated = Number(head.headers["content-length"] ?? bodyBytesMax);
    const chunks: Buffer[] = [];
    let bytes = 0;
    let refusal: SqsReply | null = null;
    /** Resolves when a long request may continue. The rest of it may arrive before then. */
    let admitted: Promise<void> | null = null;
    const cut = (error: SqsError): void => {
      request.removeAllListeners("data").removeAllListeners("end");
      chunks.length = 0;
      const reply = this.service.refuse(head.headers, error);
      done({ ...reply, headers: { ...reply.headers, connection: "close" } });
    };
    const admit = async (): Promise<void> => {
      request.pause();
      const key = refusal ?? (await this.service.screen(head));
      if (typeof key !== "string") refusal = key;
      else {
        const owner = `${head.from} ${key}`;
        await new Promise<void>((go) => this.limiter.take(owner, stated, reservation, go));
        const progress = (): number | null => (request.complete ? null : bytes / stated);
        reservation.onClose(this.whenSlow(progress, () => cut(tooSlow())));
      }
      request.resume();
    };
    request.on("data", (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes > skippedBytesMax) return cut(tooLarge());
      if (Math.max(bytes, stated) > bodyBytesMax)
        refusal ??= this.service.refuse(head.headers, tooLarge());
      if (refusal === null) chunks.push(chunk);
      makeRoom(chunk.length * bodyCopies);
      // Waiting would not save any memory once the whole body has arrived.
      if (bytes > freeBytesMax && bytes < stated) admitted ??= admit();
    });
    const end = (): void =>
      done(refusal ?? (chunks.length === 1 ? chunks[0] : Buffer.concat(chunks)));
    request.on("end", () => (admitted === null ? end() : void admitted.then(end)));
    if (stated > skippedBytesMax) cut(tooLarge());
  }

  /**
   * Calls `reject` if an upload is slow while other requests are waiting for memory.
   * @param progress - The fraction of the body that has arrived, or null once it is complete.
   * @returns the function that stops the checks.
   */
  private whenSlow(progress: () => number | null, reject: () => void): () => void {
    let before = progress() ?? 0;
    let slowChecks = 0;
    const timer = setInterval(() => {
      const now = progress();
      if (now === null) return clearInterval(timer);
      slowChecks = now - before < checkEveryMs / uploadMsMax ? slowChecks + 1 : 0;
      before = now;
      if (slowChecks >= slowChecksMax && this.limiter.waiting > 0) reject();
    }, checkEveryMs);
    return () => clearInterval(timer);
  }
}
