/**
 * Requests with a single reply.
 * @module
 */
import type { LogIndex } from "../../base/brand.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { PeerLink } from "./link.ts";
import type { Service } from "./services.ts";

/** A call includes at most one flush of the store. */
export const callMsMax = 60_000;
/** Some key operations copy large parts of the store. */
export const keyCallMsMax = 600_000;

export function indexBytes(index: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(index));
  return bytes;
}

export function readIndex(bytes: Buffer): LogIndex {
  return Number(bytes.readBigUInt64BE(0)) as LogIndex;
}

/** @throws the error of the other node, or PEER_UNREACHABLE. */
export function call(
  link: PeerLink,
  service: number,
  request: Uint8Array,
  msMax = callMsMax,
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const stream = link.open(service, request, {
      message: (bytes) => {
        clearTimeout(timer);
        resolve(Buffer.from(bytes));
      },
      closed: (error) => {
        clearTimeout(timer);
        reject(error ?? new StrongroomError("PEER_UNREACHABLE", "no reply"));
      },
    });
    const timer = setTimeout(() => {
      stream.close();
      reject(new StrongroomError("PEER_UNREACHABLE", `no reply for ${msMax / 1000} s`));
    }, msMax);
  });
}

/** Answers each request with one message, or with an error. */
export function answering(run: (request: Buffer) => Promise<Uint8Array>): Service {
  return (request, stream) => {
    run(Buffer.from(request)).then(
      (reply) => {
        stream.send(reply);
        stream.close();
      },
      (error) => stream.close(error),
    );
    return { message: () => {}, closed: () => {} };
  };
}
