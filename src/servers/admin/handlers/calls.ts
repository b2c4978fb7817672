/**
 * What all handlers share: the validation of fields, and the conversion of errors to the wire
 * format.
 * @module
 */

import type { HandlerContext, ServiceImpl } from "@connectrpc/connect";
import { StrongroomError } from "../../../base/errors.ts";
import type { AdminService } from "../../../proto/strongroom/admin/v1/admin_pb.ts";
import { wireError } from "../errors.ts";

export type Implementation = ServiceImpl<typeof AdminService>;

const textBytesMax = 4096;

export function invalid(text: string): StrongroomError {
  return new StrongroomError("ADMIN_REQUEST_INVALID", text);
}

export function bounded(name: string, text: string, bytesMax = textBytesMax): string {
  const bytes = Buffer.byteLength(text);
  if (bytes >= 1 && bytes <= bytesMax) return text;
  throw invalid(`${name} must be 1 to ${bytesMax} bytes long`);
}

export function count(name: string, value: bigint): number {
  if (value <= BigInt(Number.MAX_SAFE_INTEGER)) return Number(value);
  throw invalid(`${name} is too large`);
}

/** Converts the errors of a method to the wire format. */
export function answering<Request, Response>(
  work: (request: Request, context: HandlerContext) => Response | Promise<Response>,
) {
  return async (request: Request, context: HandlerContext): Promise<Response> => {
    try {
      return await work(request, context);
    } catch (error) {
      throw wireError(error);
    }
  };
}

/** Callers share the work in progress, so that concurrent callers cannot multiply it. */
export function shared<T>(work: () => Promise<T>): () => Promise<T> {
  let running: Promise<T> | null = null;
  return () =>
    (running ??= work().finally(() => {
      running = null;
    }));
}
