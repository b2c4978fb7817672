/**
 * The real keyspace in this process, without a log and connections. It runs data commands several
 * times faster than a node. Between commands it flushes and evicts data, and leaves some flushes
 * unfinished.
 * @module
 */

import { RespWriter } from "../../../src/resp/writer.ts";
import { Args } from "../../../src/state/commands/args.ts";
import { runCommand } from "../../../src/state/commands/dispatch.ts";
import { commandNamed } from "../../../src/state/commands/table.ts";
import { ResidentSubject } from "../../../src/state/commands/testing/resident.ts";
import { switchMode } from "../../../src/state/keyspace/testing/mode.ts";
import { Choices } from "../random.ts";
import type { Step, Subject } from "./pair.ts";

export class LocalSubject implements Subject {
  private subject = new ResidentSubject(Date.now());
  private readonly writer = new RespWriter();
  private choices = new Choices(0);

  async reset(resp3: boolean): Promise<void> {
    this.subject = new ResidentSubject(Date.now());
    this.writer.resp3 = resp3;
    this.choices = new Choices(0);
  }

  /** Runs background work that a node does between two log entries. */
  private housekeeping(): void {
    const { shelf, resident, keyspace } = this.subject;
    const kind = this.choices.below(50);
    if (kind === 0 && !shelf.flushing) shelf.begin();
    else if (kind === 1) shelf.encode(this.choices.below(3));
    else if (kind === 2 && shelf.flushing) shelf.land();
    else if (kind === 3) resident.evictAll();
    else if (kind === 4) resident.evict(this.choices.below(2000), keyspace.ids);
    else if (kind === 5) resident.pages.keptBytesMax = this.choices.of([0, Infinity]);
  }

  private one([name, ...rest]: Step): Buffer {
    const { keyspace } = this.subject;
    this.subject.nextEntry();
    this.housekeeping();
    switchMode(keyspace, "apply", Date.now());
    const spec = commandNamed(String(name));
    if (spec === undefined) throw new Error(`no command ${name}`);
    runCommand(spec, { keyspace, db: keyspace.database(0) }, Args.of(...rest), this.writer);
    return this.writer.take();
  }

  async exchange(commands: readonly Step[]): Promise<readonly Buffer[]> {
    return commands.map((args) => this.one(args));
  }

  async evict(): Promise<void> {
    this.subject.unload();
  }

  /** There is no log, so a restart would lose the data. */
  restart(): Promise<void> {
    return this.evict();
  }

  close(): void {}
}
