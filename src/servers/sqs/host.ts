/**
 * The environment of the SQS front end.
 * @module
 */
import type { Clock, Random } from "../../base/ports.ts";

export interface SqsHost {
  readonly clock: Clock;
  readonly random: Random;
  /** Memory of the machine or container. Without it, the limits for plenty of memory apply. */
  readonly memoryBytes?: number;
  /** Runs `job` after `ms`. @returns the function that cancels it. */
  later(ms: number, job: () => void): () => void;
  /** Receives unexpected errors, which are bugs. */
  report(error: unknown): void;
}

const idBytes = 16;

/** Generates ids for messages, tasks and requests in batches. */
export class Ids {
  private readonly random: Random;
  private pool: Buffer = Buffer.alloc(0);
  private at = 0;

  constructor(random: Random) {
    this.random = random;
  }

  /** 32 hex digits. */
  next(): string {
    if (this.at === this.pool.length) {
      this.pool = this.random.public(256 * idBytes);
      this.at = 0;
    }
    this.at += idBytes;
    return this.pool.toString("hex", this.at - idBytes, this.at);
  }
}

/** Formats 32 random hex digits as a version 4 UUID (RFC 9562, section 5.4). */
export function uuidOf(id: string): string {
  const variant = "89ab"[Number.parseInt(id[16], 16) & 3];
  const middle = `${id.slice(8, 12)}-4${id.slice(13, 16)}-${variant}${id.slice(17, 20)}`;
  return `${id.slice(0, 8)}-${middle}-${id.slice(20)}`;
}
