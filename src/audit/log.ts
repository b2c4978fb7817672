/**
 * The audit log: one JSON object per line. It formats and counts events. The file is written in the
 * background, so that no client waits for it.
 * @module
 */

import type { Clock, Disk, Random, Scheduler } from "../base/ports.ts";
import type { Audit, AuditEvent } from "./event.ts";
import { AuditFile } from "./file.ts";
import { type AuditPage, readAuditPage } from "./pages.ts";
import { type Repeated, Repeats, windowMs } from "./repeats.ts";
import { type AuditKeys, AuditRun, type Checkpoint } from "./run.ts";

export interface AuditLogOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly scheduler: Scheduler;
  readonly path: string;
  /** Called once when writes start to fail. */
  readonly failed: (error: Error, path: string) => void;
}

export interface AuditMetrics {
  readonly written: number;
  readonly lost: number;
  readonly failing: boolean;
}

const runIdBytes = 16;
const keyCheckMs = 500;

const iso = (ms: number): string => new Date(ms).toISOString();

export class AuditLog implements Audit {
  /** The node id, which is included in every line once it is known. */
  nodeId = "";
  /** See `readAuditPage`. */
  readonly page: (name: string) => AuditPage;
  private readonly clock: Clock;
  private readonly scheduler: Scheduler;
  private readonly file: AuditFile;
  private readonly run: AuditRun;
  private confirming: Promise<void> | null = null;
  private isClosed = false;
  private readonly repeats = new Repeats();
  /** True if a call to `reportRepeats` is scheduled. */
  private awaited = false;

  constructor(options: AuditLogOptions) {
    this.page = (name) => readAuditPage(options.disk, options.path, name);
    this.clock = options.clock;
    this.scheduler = options.scheduler;
    this.file = new AuditFile(options);
    const id = options.random.public(runIdBytes).toString("hex");
    this.run = new AuditRun(id, (error) =>
      options.failed(error, (error as NodeJS.ErrnoException).path ?? options.path),
    );
  }

  /** Signs the lines from now on, or from when the database has keys. */
  signWith(keys: AuditKeys): void {
    this.run.keys = keys;
    void this.followKey();
  }

  /**
   * Writes a line whenever the signing key changes, which protects the earlier lines from someone
   * who has the old key. A key can arrive with an entry, a snapshot or a recovery.
   */
  private async followKey(): Promise<void> {
    for (;;) {
      await this.scheduler.delay(keyCheckMs);
      if (this.isClosed) return;
      if (this.run.hasNewKey) this.write({ event: "keys", what: "audit-key" }, this.clock.nowMs());
    }
  }

  /** Resolves after an attempt to ensure that the next run will sign all lines so far. */
  async confirmRun(): Promise<void> {
    if (!this.run.isSigned) return;
    this.confirming ??= this.confirmAll();
    await this.confirming;
  }

  private async confirmAll(): Promise<void> {
    let line: Checkpoint;
    do {
      line = this.run.lastLine;
      if (await this.file.sync()) await this.run.confirm(line);
    } while (line.seq < this.run.lastLine.seq);
    this.confirming = null;
  }

  /** @throws if the file cannot be created or written. */
  open(): Promise<void> {
    return this.file.open();
  }

  get measures(): AuditMetrics {
    return this.file;
  }

  note(event: AuditEvent): void {
    const monotonicMs = this.clock.monotonicMs();
    const nowMs = this.clock.nowMs();
    this.reportRepeats(monotonicMs);
    if (this.repeats.admits(event, monotonicMs, nowMs)) this.write(event, nowMs);
    else this.reportLater();
  }

  private reportLater(): void {
    if (this.awaited) return;
    this.awaited = true;
    this.scheduler.delay(windowMs).then(
      () => {
        this.awaited = false;
        this.reportRepeats(this.clock.monotonicMs());
        if (this.repeats.counting) this.reportLater();
      },
      () => {},
    );
  }

  private reportRepeats(monotonicMs: number): void {
    for (const { event, count, sinceMs, untilMs } of this.repeats.due(monotonicMs))
      this.write(event, untilMs, { since: iso(sinceMs), count });
  }

  private write(
    { event, what, code, ...rest }: AuditEvent,
    timeMs: number,
    repeated: { readonly since: string; readonly count: Repeated["count"] } | null = null,
  ): void {
    if (this.isClosed) {
      this.file.lost++;
      return;
    }
    const result = code === undefined ? { result: "ok" } : { result: "failed", code };
    const node = this.nodeId === "" ? {} : { node: this.nodeId };
    const line = this.run.line({
      time: iso(timeMs),
      ...node,
      event,
      what,
      ...result,
      ...rest,
      ...repeated,
    });
    this.file.add(line);
    void this.confirmRun();
  }

  /** Writes all pending events, including the counted ones, and the last line of the run. */
  async close(): Promise<void> {
    this.reportRepeats(Number.POSITIVE_INFINITY);
    if (this.run.isSigned) this.write({ event: "node", what: "end" }, this.clock.nowMs());
    this.isClosed = true;
    await this.file.close();
    await this.confirming;
    this.run.close();
  }
}
