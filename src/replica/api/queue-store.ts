/**
 * Reads and writes queues with promises. A call waits while the engine is busy, and while its
 * records are fetched from the disk.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { outputGate } from "../../base/output-gate.ts";
import { ReplyError, type Value, ValueReply } from "../../resp/values.ts";
import { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { look } from "../../state/commands/look.ts";
import type { Database } from "../../state/keyspace/api.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import { discardReply } from "../../state/machine/discard.ts";
import { mayRead } from "./call.ts";
import { DiskWait } from "./disk-wait.ts";
import type { CommandEngine } from "./engine-api.ts";

const noArgs = new Args();

/** Repeats an attempt that has met the disk. It reports its end through its two functions. */
function attempting<Result>(
  attempt: (wait: DiskWait, done: (result: Result) => void, fail: (error: unknown) => void) => void,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const run = (): void => {
      try {
        attempt(wait, resolve, reject);
      } catch (error) {
        reject(error);
      }
    };
    const wait = new DiskWait(run);
    run();
  });
}

/**
 * Reads the internal database of this node as it is now.
 * @param read - It may run more than once, and must change nothing outside of its result.
 * @throws CommandError of `read`, for a corrupted record, or after a halt.
 */
export function readOwn<Result>(
  engine: () => CommandEngine,
  read: (db: Database) => Result,
): Promise<Result> {
  return attempting((wait, done) => {
    let result: Result | undefined;
    const spec = look(({ keyspace }) => {
      keyspace.counting = false;
      result = read(keyspace.internal);
    });
    engine().read(spec, 0, noArgs, discardReply, null, null, wait);
    if (!wait.isWaiting) done(result as Result);
  });
}

export class QueueStore {
  engine: CommandEngine;
  private readonly present = (): CommandEngine => this.engine;
  private readonly detach: () => void;
  /** Writes that wait for the engine, in order. */
  private readonly waiting: (() => void)[] = [];
  private holds = 0;
  private isClosed = false;

  constructor(engine: CommandEngine) {
    this.engine = engine;
    this.detach = engine.attach({
      ready: () => this.resume(),
      replaced: (next) => {
        this.engine = next;
      },
      hold: () => {
        this.holds++;
        return () => {
          this.holds--;
          this.resume();
        };
      },
    });
  }

  /**
   * As `readOwn`, but it sees every write that was acknowledged before the call.
   * @throws NODE_NOT_LEADER.
   */
  async read<Result>(read: (db: Database) => Result): Promise<Result> {
    await mayRead(this.engine);
    return readOwn(this.present, read);
  }

  /**
   * Resolves with the reply when the write is durable and applied.
   * @param userName - See `Client.userName`.
   * @throws CommandError with an error reply; QUEUE_OUTCOME_UNKNOWN; NODE_STOPPING.
   */
  write(spec: CommandSpec, args: Args, userName?: string): Promise<Value> {
    return attempting((wait, done, fail) => {
      if (this.isClosed) throw new StrongroomError("NODE_STOPPING");
      if (this.mustWait) return void this.waiting.push(wait.resume);
      const reply = new ValueReply(false);
      const answer = (): void => {
        const value = reply.take();
        if (value instanceof ReplyError) fail(new CommandError(value.message));
        else done(value);
      };
      const abandon = (): void => fail(new StrongroomError("QUEUE_OUTCOME_UNKNOWN"));
      const completed = (): void => outputGate.deliver(answer, abandon);
      const client = {
        reply,
        userName,
        closed: false,
        hasDeferredReads: true,
        completed,
        abandon,
        readReady: completed,
      };
      this.engine.write(client, spec, 0, args, null, wait);
    });
  }

  private get mustWait(): boolean {
    return !this.isClosed && (this.holds > 0 || this.engine.busy);
  }

  private resume(): void {
    while (this.waiting.length > 0 && !this.mustWait) this.waiting.shift()?.();
  }

  /** Refuses the writes that wait, and all later ones. */
  close(): void {
    this.isClosed = true;
    this.detach();
    this.resume();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
