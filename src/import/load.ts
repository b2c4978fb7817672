/**
 * Loads RDB data over one route. Hazard: the commands of two processes could interleave, and those
 * of a suspended process or node could arrive after a takeover. Keys are therefore sent in
 * transactions that watch the progress record, like the changes that follow them. Each one stores
 * the position that the earlier ones have reached, which also shows that this process is running.
 * @module
 */
import { assert } from "../base/assert.ts";
import type { Word } from "../resp/requests.ts";
import type { Send } from "./client.ts";
import type { ChangesTarget } from "./live/changes-target.ts";
import { type LoaderOptions, RdbLoader } from "./rdb/loader.ts";
import type { RdbScanner } from "./rdb/scanner.ts";
import type { ImportRecord } from "./record.ts";
import { type Report, stoppable } from "./report.ts";
import { owns } from "./shards.ts";

const batchMsMax = 1000;
const batchBytesMax = 1 << 20;
const batchCommandsMax = 4000;

interface Load extends Pick<LoaderOptions, "input" | "findings" | "from" | "shiftsExpiries"> {
  readonly target: ChangesTarget;
  readonly report: Report;
  /** Called after each key. */
  counted(): void;
  progress(): string;
}

type Write = (database: number, commands: readonly Word[][]) => Promise<void>;

/** Collects the next batch of commands while the target applies the previous one. */
export class Batches {
  /** The batch in flight. */
  writing: Promise<void> = Promise.resolve();
  private readonly write: Write;
  private commands: Word[][] = [];
  private bytes = 0;
  private database = 0;

  constructor(write: Write) {
    this.write = write;
  }

  readonly send: Send = (...words) => {
    const bytes = words.reduce((sum, { length }) => sum + length, 0);
    const isFull = this.bytes + bytes > batchBytesMax || this.commands.length >= batchCommandsMax;
    const flushed = isFull ? this.flush() : null;
    this.commands.push(words);
    this.bytes += bytes;
    return flushed;
  };

  readonly select = (database: number): Promise<void> => {
    const flushed = this.flush();
    this.database = database;
    return flushed;
  };

  /** Starts the next batch once the previous one has succeeded. */
  async flush(): Promise<void> {
    const { commands, database } = this;
    if (commands.length === 0) return;
    this.commands = [];
    this.bytes = 0;
    await this.writing;
    this.writing = this.write(database, commands);
    // The next flush reports a failure.
    this.writing.catch(() => {});
  }

  /** Waits until the target has applied everything that was sent. */
  async confirm(): Promise<void> {
    await this.flush();
    await this.writing;
  }
}

/** No command is in flight once it has returned or thrown. */
export async function loadKeys(load: Load): Promise<RdbScanner> {
  const { target, input, report } = load;
  const { route, record } = target;
  assert(record.phase === "loading", "keys are loaded over changes that were already applied");
  let sentMs = Date.now();
  /** The end of the last key whose commands are complete. */
  let reached: Partial<ImportRecord> = {};
  const batches = new Batches(async (database, commands) => {
    const done = reached;
    sentMs = Date.now();
    report.progress(load.progress());
    await target.write(database, commands);
    target.record = { ...target.record, ...done };
  });
  try {
    const scanner = await new RdbLoader({
      ...load,
      databaseCount: route.databaseCount,
      // A master may still have keys in slots that it no longer owns.
      takes: (key) => owns(route.group, key) && owns(route.source, key),
      send: stoppable(batches.send, report),
      select: batches.select,
      loaded: ({ database }) => {
        load.counted();
        reached = { position: input.position, database };
        return Date.now() - sentMs < batchMsMax ? null : batches.flush();
      },
    }).run();
    await batches.flush();
    return scanner;
  } finally {
    await batches.writing;
  }
}
