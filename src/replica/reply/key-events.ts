/**
 * Collects keyspace events, changed keys and messages of scripts while a command runs, and delivers
 * them after its reply. A subscriber therefore never gets one in the middle of its own reply, and
 * gets each one before the replies of later commands.
 * @module
 */

import { shortNameBytesMax } from "../../base/long-names.ts";
import type { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import type { EventClass } from "../../state/keyspace/collections.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import type { KeyEventListener } from "../../state/keyspace/implied-events.ts";
import { internalKeyspace } from "../../state/keyspace/internal-database.ts";
import type { ChangeObserver } from "../../state/keyspace/resident/ports.ts";
import type { Client } from "../api/client-api.ts";
import type { ScriptMessage } from "../api/engine-api.ts";
import type { Observers } from "../api/observers.ts";

interface KeyEvent {
  readonly type: EventClass;
  readonly database: number;
  readonly event: string;
  readonly key: Buffer;
  readonly fields: readonly Buffer[];
}

/** Null means that any key may have changed. */
type Changes = ReadonlySet<string> | null;

/** Limits the memory for a script that reads in a loop. */
const earlierMax = 10_000;
/** Memory used by an event or a field, excluding its name. */
const eventBytes = 64;

export class KeyEventQueue implements KeyEventListener, ChangeObserver {
  private readonly databases: Databases;
  private readonly observers: Observers;
  /** The classes that any observer wants. */
  private classes = "";
  private wantsMessages = false;
  private waiting: (KeyEvent | ScriptMessage | (() => void))[] = [];
  /** Names of the changed keys, one character per byte. */
  private changedKeys = new Set<string>();
  private isAllChanged = false;
  /** Earlier sets of changes, each with the job to run after it is reported. */
  private readonly earlier: { readonly keys: Changes; readonly job: () => void }[] = [];
  /** True while a transaction is running, because its replies form a single reply. */
  held = false;
  /**
   * Beyond this size, a request's events are dropped. A subscriber would reach its output limit
   * first and be disconnected.
   */
  private readonly bytesMax: number;
  private bytes = 0;

  constructor(databases: Databases, observers: Observers, bytesMax: number) {
    this.bytesMax = bytesMax;
    this.databases = databases;
    this.observers = observers;
  }

  /** Selects the events that the observers are subscribed to. Other events incur no cost. */
  select(): void {
    const { all } = this.observers;
    this.classes = all.map((observer) => observer.keyEventClasses ?? "").join("");
    this.wantsMessages = all.some((observer) => observer.scriptPublished !== undefined);
    this.databases.listener = this.classes === "" ? null : this;
    const { changeObservers } = this.databases.resident;
    if (all.some((observer) => observer.keysChanged !== undefined)) changeObservers.add(this);
    else changeObservers.delete(this);
  }

  scriptCalled(
    command: CommandSpec | string,
    error: string | null,
    db: number,
    args: Args,
    by: Client | null,
  ): void {
    for (const observer of this.observers.all)
      observer.scriptCalled?.(command, error, db, args, by);
    try {
      by?.ranInScript?.(command, db, args);
    } catch (failure) {
      this.observers.failed(failure);
    }
  }

  wants(type: EventClass): boolean {
    return this.classes.includes(type);
  }

  keyEvent(
    type: EventClass,
    event: string,
    database: number,
    key: Uint8Array,
    given: readonly Uint8Array[] = [],
  ): void {
    if (!this.wants(type) || this.bytes > this.bytesMax) return;
    const fields = this.wants("f") ? given.map((field) => Buffer.from(field)) : [];
    this.bytes += eventBytes + key.length;
    for (const field of fields) this.bytes += eventBytes + field.length;
    this.waiting.push({ type, database, event, key: Buffer.from(key), fields });
  }

  /** The current position among the events, for `retract`. */
  get mark(): number {
    return this.waiting.length;
  }

  /** Discards the events of a read that will run again. */
  retract(mark: number): void {
    this.waiting.length = mark;
  }

  publish(message: ScriptMessage): void {
    if (this.wantsMessages) this.waiting.push(message);
  }

  /**
   * Pages and the internal database have higher keyspace ids than databases. A key with a long name
   * is reported as a change to all keys, so that no observer has to keep such names.
   */
  changed(keyspace: number, buffer: Buffer, start: number, end: number): void {
    if (keyspace >= internalKeyspace) return;
    if (end - start > shortNameBytesMax) this.isAllChanged = true;
    else this.changedKeys.add(buffer.toString("latin1", start, end));
  }

  allChanged(): void {
    this.isAllChanged = true;
  }

  /**
   * Call after each command. @param by - Its client, or null for one of the node's own commands.
   */
  deliver(by: Client | null): void {
    if (this.held) return;
    if (this.hasChanges) this.deliverChanges(by);
    this.bytes = 0;
    if (this.waiting.length === 0) return;
    const events = this.waiting;
    this.waiting = [];
    for (const each of events) {
      if (typeof each === "function") this.runJob(each);
      else this.announce(each);
    }
  }

  private announce(each: KeyEvent | ScriptMessage): void {
    for (const observer of this.observers.all)
      if ("message" in each) observer.scriptPublished?.(each);
      else if (observer.keyEventClasses?.includes(each.type))
        observer.keyEvent?.(each.database, each.event, each.key, each.fields);
  }

  private runJob(job: () => void): void {
    try {
      job();
    } catch (error) {
      this.observers.failed(error);
    }
  }

  /** See `Engine.afterTransaction`. */
  afterTransaction(job: () => void): void {
    if (this.held) this.waiting.push(job);
    else job();
  }

  /** See `Engine.afterChanges`. */
  afterChanges(job: () => void): void {
    if (!this.hasChanges || this.earlier.length === earlierMax) job();
    else this.earlier.push({ keys: this.takeChanges(), job });
  }

  private get hasChanges(): boolean {
    return this.changedKeys.size > 0 || this.isAllChanged || this.earlier.length > 0;
  }

  private takeChanges(): Changes {
    const keys = this.isAllChanged ? null : this.changedKeys;
    this.changedKeys = new Set();
    this.isAllChanged = false;
    return keys;
  }

  private deliverChanges(by: Client | null): void {
    const last = this.takeChanges();
    if (this.earlier.length > 0)
      for (const { keys, job } of this.earlier.splice(0)) {
        this.report(keys, by);
        job();
      }
    this.report(last, by);
  }

  private report(keys: Changes, by: Client | null): void {
    if (keys?.size !== 0)
      for (const observer of this.observers.all) observer.keysChanged?.(keys, by);
  }
}
