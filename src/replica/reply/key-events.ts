/**
 * Collects keyspace events, changed keys and messages of scripts while a command runs, and delivers
 * them after its reply. So a subscriber never gets one in the middle of a reply of its own, and
 * gets each one before the replies of later commands.
 * @module
 */
import type { EventClass } from "../../state/keyspace/collections.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import type { KeyEventListener } from "../../state/keyspace/implied-events.ts";
import { internalKeyspace } from "../../state/keyspace/internal-database.ts";
import type { ChangeObserver } from "../../state/keyspace/resident/ports.ts";
import type {
  Client,
  KeyChangeSink,
  KeyEventSink,
  KeyEvents,
  ScriptMessage,
  ScriptObserver,
} from "../api/engine-api.ts";

interface KeyEvent {
  readonly database: number;
  readonly event: string;
  readonly key: Buffer;
}

export class KeyEventQueue implements KeyEventListener, KeyEvents, ChangeObserver {
  private readonly databases: Databases;
  private classes = "";
  private sink: KeyEventSink | null = null;
  private changeSink: KeyChangeSink | null = null;
  private waiting: (KeyEvent | ScriptMessage)[] = [];
  /** Names of the changed keys, one character per byte. */
  private changedKeys = new Set<string>();
  private isAllChanged = false;
  scripts: ScriptObserver | null = null;
  /** True while a transaction runs, whose replies are one reply. */
  held = false;

  constructor(databases: Databases) {
    this.databases = databases;
  }

  select(classes: string, sink: KeyEventSink): void {
    this.classes = classes;
    this.sink = sink;
    this.databases.listener = classes === "" ? null : this;
  }

  watchChanges(sink: KeyChangeSink | null): void {
    this.changeSink = sink;
    const { changeObservers } = this.databases.resident;
    if (sink === null) changeObservers.delete(this);
    else changeObservers.add(this);
  }

  wants(type: EventClass): boolean {
    return this.classes.includes(type);
  }

  keyEvent(type: EventClass, event: string, database: number, key: Uint8Array): void {
    if (this.wants(type)) this.waiting.push({ database, event, key: Buffer.from(key) });
  }

  publish(message: ScriptMessage): void {
    if (this.scripts !== null) this.waiting.push(message);
  }

  /** Pages and the internal database have greater keyspace ids than databases. */
  changed(keyspace: number, buffer: Buffer, start: number, end: number): void {
    if (keyspace < internalKeyspace) this.changedKeys.add(buffer.toString("latin1", start, end));
  }

  allChanged(): void {
    this.isAllChanged = true;
  }

  /** Call it after each command. @param by - Its client; null for a command of the node. */
  deliver(by: Client | null): void {
    if (this.held) return;
    if (this.changedKeys.size > 0 || this.isAllChanged) this.deliverChanges(by);
    if (this.waiting.length === 0) return;
    const events = this.waiting;
    this.waiting = [];
    for (const each of events)
      if ("message" in each) this.scripts?.published(each);
      else this.sink?.(each.database, each.event, each.key);
  }

  private deliverChanges(by: Client | null): void {
    const keys = this.isAllChanged ? null : this.changedKeys;
    this.changedKeys = new Set();
    this.isAllChanged = false;
    this.changeSink?.(keys, by);
  }
}
