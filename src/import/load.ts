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

/** Collects the next batch of commands while the target applies the previous one. */
class Batches {
  /** The batch in flight. */
  writing: Promise<void> = Promise.resolve();
  private readonly load: Load;
  private commands: Word[][] = [];
  private bytes = 0;
  private database = 0;
  private sentMs = Date.now();
  /** The end of the last key whose commands are complete. */
  private reached: Partial<ImportRecord> = {};

  constructor(load: Load) {
    this.load = load;
  }

  readonly send: Send = (...words) => {
    const bytes = words.reduce((sum, { length }) => sum + length, 0);
    const isFull = this.bytes + bytes > batchBytesMax || this.commands.length >= batchCommandsMax;
    const flushed = isFull ? this.flush() : null;
    this.commands.push(words);
    this.bytes += bytes;
    return flushed;
  };

  select(database: number): Promise<void> {
    const flushed = this.flush();
    this.database = database;
    return flushed;
  }

  loaded(database: number): Promise<void> | null {
    this.load.counted();
    this.reached = { position: this.load.input.position, database };
    return Date.now() - this.sentMs < batchMsMax ? null : this.flush();
  }

  /** Starts the next batch once the previous one has succeeded. */
  async flush(): Promise<void> {
    const { commands, database, reached } = this;
    const { target, report } = this.load;
    this.commands = [];
    this.bytes = 0;
    await this.writing;
    this.writing = target.write(database, commands).then(() => {
      target.record = { ...target.record, ...reached };
    });
    // The next flush reports a failure.
    this.writing.catch(() => {});
    this.sentMs = Date.now();
    report.progress(this.load.progress());
  }
}

/** No command is in flight once it has returned or thrown. */
export async function loadKeys(load: Load): Promise<RdbScanner> {
  const { route, record } = load.target;
  assert(record.phase === "loading", "keys are loaded over changes that were already applied");
  const batches = new Batches(load);
  try {
    const scanner = await new RdbLoader({
      ...load,
      databaseCount: route.databaseCount,
      // A master may still have keys in slots that it no longer owns.
      takes: (key) => owns(route.group, key) && owns(route.source, key),
      send: stoppable(batches.send, load.report),
      select: (database) => batches.select(database),
      loaded: ({ database }) => batches.loaded(database),
    }).run();
    await batches.flush();
    return scanner;
  } finally {
    await batches.writing;
  }
}
