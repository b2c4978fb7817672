/**
 * Limits for the input of one client. The values are those of Redis (PROTO_INLINE_MAX_SIZE,
 * PROTO_MAX_QUERYBUF_LEN and proto-max-bulk-len in server.h; networking.c for unauthenticated
 * clients), except for the number of arguments: Redis allows 2^31 - 1, but each argument takes
 * memory beyond its own bytes.
 * @module
 */
import type { CommandSize } from "./skipper.ts";

/** Shared by all connections. Not readonly, because CONFIG SET changes it. */
export interface RespLimits {
  /** Maximum number of arguments of one command. */
  argumentsMax: number;
  /** Maximum size of one argument in bytes. */
  bulkBytesMax: number;
  /** Maximum size of an inline command, or of a line with a length, in bytes. */
  inlineBytesMax: number;
  /** Maximum size of one incomplete command in bytes. */
  queryBytesMax: number;
  /** Maximum combined size of all clients' long incomplete commands. */
  totalBytesMax: number;
  /** Their current total size, which the parsers maintain. */
  totalBytes: number;
  /** Maximum size of the commands that are queued because a client is not reading its replies. */
  readonly waitingBytesMax: number;
  /**
   * The limits that follow from the node's memory. A command above them is skipped and refused. A
   * limit that the operator has changed closes the connection instead, as in Redis.
   */
  fitting: Readonly<CommandSize> | null;
}

/** The default of proto-max-bulk-len in Redis. */
export const usualBulkBytesMax = 512 * 1024 * 1024;

export function defaultRespLimits(): RespLimits {
  return {
    argumentsMax: 1024 * 1024,
    bulkBytesMax: usualBulkBytesMax,
    inlineBytesMax: 64 * 1024,
    queryBytesMax: 1024 * 1024 * 1024,
    totalBytesMax: Number.POSITIVE_INFINITY,
    totalBytes: 0,
    waitingBytesMax: 64 * 1024 * 1024,
    fitting: null,
  };
}

/** Limits for a connection that has not authenticated yet. */
export const unauthenticatedArgumentsMax = 10;
export const unauthenticatedBulkBytesMax = 16_384;
