/**
 * Runs the same steps on redis-server and on Strongroom, and compares all replies. A step is a
 * command or an event of Strongroom: RESTART kills and starts it, and EVICT writes all changes to
 * its store and then empties its memory. `LAPSE key command …` runs a command after a key has
 * expired.
 * @module
 */
import { pause } from "../../../src/platform/testing/wait.ts";
import { BulkClient } from "../bulk.ts";
import { sameReply } from "../compare.ts";
import { type Queue, queueAfter } from "../transactions.ts";

export type Step = readonly Buffer[];

/** Strongroom, in any form. Each method throws if it fails; the next `reset` then repairs it. */
export interface Subject {
  /** Removes everything that earlier steps may have left, and starts a new connection. */
  reset(resp3: boolean): Promise<void>;
  /** Runs commands in order. The replies are valid until the next call. */
  exchange(commands: readonly Step[]): Promise<readonly Buffer[]>;
  evict(): Promise<void>;
  /** Starts a new connection, too. */
  restart(): Promise<void>;
  close(): void;
}

interface Difference {
  /** Position of the step. */
  readonly at: number;
  readonly redis: Buffer;
  readonly strongroom: Buffer;
}

/** Many commands in one message, so that the servers do not wait for the test. */
const batchMax = 1000;
export const words = (...args: string[]): Step => args.map((arg) => Buffer.from(arg));

/** Removes everything that earlier steps may have left on a server. */
export const clean: readonly Step[] = [
  ...[words("FLUSHALL"), words("SCRIPT", "FLUSH"), words("FUNCTION", "FLUSH")],
  words(
    ...["CONFIG", "SET", "hash-max-listpack-entries", "512", "hash-max-listpack-value", "64"],
    ...["zset-max-listpack-entries", "128", "zset-max-listpack-value", "64"],
    ...["set-max-intset-entries", "512", "hll-sparse-max-bytes", "3000"],
    ...["set-max-listpack-entries", "128", "set-max-listpack-value", "64"],
  ),
  words("ACL", "SETUSER", "ann", "reset", "~a", "~h*", "%R~l*", "+@all", "-@dangerous"),
];

export const nameOf = (step: Step): string => String(step[0]).toLowerCase();
export const isEvent = (step: Step): boolean => /^(restart|evict)$/.test(nameOf(step));

const isLapse = (step: Step): boolean => nameOf(step) === "lapse";

/** The commands of one step. */
function sentFor(step: Step): Step[] {
  if (!isLapse(step)) return [step];
  const [, key = Buffer.alloc(0), ...command] = step;
  return [
    ...(command.length === 0 ? [] : [command]),
    // DBSIZE of Strongroom counts an expired key until it is removed or replaced.
    [Buffer.from("SET"), key, Buffer.alloc(0)],
    [Buffer.from("DEL"), key],
  ];
}

export class Pair {
  /** Number of compared replies of each command. */
  readonly compared = new Map<string, number>();
  readonly redisPort: number;
  private readonly subject: Subject;
  private redis: BulkClient | null = null;
  private resp3 = false;
  /** Commands since MULTI. */
  private queue: Queue = null;

  constructor(redisPort: number, subject: Subject) {
    this.redisPort = redisPort;
    this.subject = subject;
  }

  /** Closes the connections. */
  close(): void {
    this.redis?.close();
    this.subject.close();
  }

  private async connect(): Promise<BulkClient> {
    this.redis?.close();
    this.queue = null;
    this.redis = await BulkClient.open(this.redisPort);
    await this.redis.exchange([words("HELLO", this.resp3 ? "3" : "2")]);
    return this.redis;
  }

  /** Empties both databases and opens new connections. */
  async reset(resp3: boolean): Promise<void> {
    this.resp3 = resp3;
    const redis = await this.connect();
    await redis.exchange(clean);
    await this.subject.reset(resp3);
  }

  private async happen(step: Step): Promise<void> {
    if (nameOf(step) === "evict") return this.subject.evict();
    await this.connect();
    return this.subject.restart();
  }

  /** Lets a key expire on both servers. */
  private async lapse([, key = Buffer.alloc(0)]: Step): Promise<void> {
    const expire = [[Buffer.from("PEXPIRE"), key, Buffer.from("1")]];
    await Promise.all([(this.redis as BulkClient).exchange(expire), this.subject.exchange(expire)]);
    await pause(5);
  }

  /** @param from - Position of the first of these steps. */
  private async compare(steps: readonly Step[], from: number): Promise<Difference | null> {
    const sent = steps.flatMap((step, i) => sentFor(step).map((step) => ({ step, at: from + i })));
    const commands = sent.map(({ step }) => step);
    const [expected, actual] = await Promise.all([
      (this.redis as BulkClient).exchange(commands),
      this.subject.exchange(commands),
    ]);
    for (const [i, { step, at }] of sent.entries()) {
      const redis = expected[i];
      const strongroom = actual[i];
      const name = nameOf(step);
      this.compared.set(name, (this.compared.get(name) ?? 0) + 1);
      if (!sameReply(step, redis, strongroom, this.queue ?? []))
        return { at, redis: Buffer.from(redis), strongroom: Buffer.from(strongroom) };
      this.queue = queueAfter(this.queue, step, redis);
    }
    return null;
  }

  /** Sends the steps in batches. @returns the first difference. */
  async play(steps: readonly Step[]): Promise<Difference | null> {
    for (let at = 0; at < steps.length;) {
      const first = steps[at];
      const next = steps.findIndex((step, i) => i > at && (isEvent(step) || isLapse(step)));
      const batchEnd = Math.min(at + batchMax, next < 0 ? steps.length : next);
      const end = isEvent(first) ? at + 1 : batchEnd;
      try {
        if (isEvent(first)) await this.happen(first);
        else {
          if (isLapse(first)) await this.lapse(first);
          const difference = await this.compare(steps.slice(at, end), at);
          if (difference !== null) return difference;
        }
      } catch (error) {
        const strongroom = Buffer.from(`-${(error as Error).message}\r\n`);
        return { at: end - 1, redis: Buffer.from("+OK\r\n"), strongroom };
      }
      at = end;
    }
    return null;
  }
}
