/**
 * Seals and writes a run while it is still being filled. Whenever the writer is idle, it takes the
 * records added so far. The stream keeps the store's write lock until the run is flushed or
 * discarded, so its segment and first sequence number cannot change.
 * @module
 */
import type { Segment } from "../state/store-state.ts";
import type { Job, JobOutcome } from "../worker/jobs.ts";
import type { SegmentRun } from "../worker/run.ts";

/** Destination of a stream. */
export interface StreamPlace {
  readonly segment: Segment;
  /** Sequence number of the run's first record. */
  readonly sequence: number;
}

interface StreamInput {
  /** Called once earlier flushes are done. */
  readonly begin: () => Promise<StreamPlace>;
  readonly execute: (job: Job) => Promise<JobOutcome>;
  readonly compress: boolean;
}

export class StreamedRun {
  readonly place: Promise<StreamPlace>;
  /** Resolves when all earlier flushes are done. */
  readonly turn: Promise<unknown>;
  /** Resolves when `end` is called: the next flush may start. */
  readonly ended: Promise<void>;
  end: () => void = () => {};
  /** The error of the part that could not be written. */
  failure: Extract<JobOutcome, { ok: false }> | null = null;
  /** End offset of the frames handed to the writer. */
  handed = 0;
  private readonly run: SegmentRun;
  private readonly input: StreamInput;
  private ready = 0;
  private feeding: Promise<void> | null = null;

  constructor(run: SegmentRun, turn: Promise<unknown>, input: StreamInput) {
    this.run = run;
    this.turn = turn;
    this.input = input;
    this.ended = new Promise((resolve) => {
      this.end = resolve;
    });
    this.place = turn.then(() => input.begin());
    // `flush` reports the error.
    this.place.catch(() => {});
  }

  /** Allows the writer to take the records added so far. They must no longer be modified. */
  advance(): void {
    this.ready = this.run.bytes;
    this.feeding ??= this.feed().finally(() => {
      this.feeding = null;
    });
  }

  private async feed(): Promise<void> {
    const place = await this.place.catch(() => null);
    while (place !== null && this.handed < this.ready && this.failure === null)
      await this.part(place, this.ready);
  }

  private async part({ segment, sequence }: StreamPlace, end: number): Promise<void> {
    const { execute, compress } = this.input;
    const { number } = segment.header;
    const memory = this.run.buffer;
    this.handed = end;
    const outcome = await execute({ type: "part", number, memory, end, sequence, compress });
    if (!outcome.ok) this.failure = outcome;
  }

  /** Stops handing over records. Resolves when the writer has finished the current part. */
  async stop(): Promise<void> {
    this.ready = this.handed;
    await this.feeding;
  }
}
