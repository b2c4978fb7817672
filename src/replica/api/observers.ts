/**
 * Reports the events of a replica to its front ends, such as the Redis server and the library. The
 * list of observers belongs to the node, so they stay attached when the node replaces its engine.
 * Hazard: most events are reported while an entry is being applied, where an exception would halt
 * the node. An observer's exception therefore only raises an alarm. Only `ready` may run commands.
 * @module
 */
import type { Alarm } from "../../base/alarm.ts";
import { CommandRenames } from "../../state/commands/renames.ts";
import type { EngineObserver } from "./engine-api.ts";

const reports = [
  "ready",
  "entryFailed",
  "replaced",
  "userChanged",
  "slotsChanged",
  "queueChanged",
  "measured",
  "keyEvent",
  "keysChanged",
  "scriptCalled",
  "scriptPublished",
] as const;

type Report = (a: unknown, b: unknown, c: unknown, d: unknown, e: unknown) => void;

export class Observers {
  readonly alarm: Alarm;
  /**
   * Replaced on every change, so that an observer can detach while a notification is in progress.
   */
  all: readonly EngineObserver[] = [];
  /**
   * Set by the current engine, which collects only the key events that an observer has subscribed
   * to.
   */
  onChange: () => void = () => {};
  /** The functions that resume deferred writes, oldest first. See `CommandEngine.deferIfBusy`. */
  readonly deferred: (() => void)[] = [];
  /** See `EngineObserver.renames`. */
  renames = CommandRenames.none;
  private readonly holds = new Set<object>();

  constructor(alarm: Alarm = () => {}) {
    this.alarm = alarm;
  }

  /** @returns a function that detaches the observer. */
  attach(given: EngineObserver): () => void {
    const observer = Object.create(given);
    for (const name of reports) {
      const report = given[name] as Report | undefined;
      if (report !== undefined) observer[name] = this.guarded(report.bind(given));
    }
    this.replace([...this.all, observer]);
    return () => this.replace(this.all.filter((other) => other !== observer));
  }

  private guarded(report: Report): Report {
    return (a, b, c, d, e) => {
      try {
        report(a, b, c, d, e);
      } catch (error) {
        this.failed(error);
      }
    };
  }

  /** Reports an exception from code that does not change the replicated state. */
  failed(error: unknown): void {
    this.alarm("observer-failed", error instanceof Error ? error : "a bug");
  }

  private replace(all: readonly EngineObserver[]): void {
    this.all = all;
    this.renames = all.find(({ renames }) => renames !== undefined)?.renames ?? CommandRenames.none;
    this.onChange();
  }

  get pauseExpiry(): boolean {
    return this.all.some((observer) => observer.pausesExpiry === true);
  }

  /** Pauses the clients of all front ends. @returns a function that resumes them. */
  hold(commands: "writes" | "all" = "all"): () => void {
    const releases = this.all.map((observer) => observer.hold?.(commands));
    this.holds.add(releases);
    return () => {
      for (const release of releases) release?.();
      this.holds.delete(releases);
      this.resumeDeferred();
    };
  }

  get isHeld(): boolean {
    return this.holds.size > 0;
  }

  /** A write that still has to wait is deferred again, and keeps its position. */
  resumeDeferred(): void {
    for (const resume of this.deferred.splice(0)) resume();
  }
}
