/**
 * The event queue of a simulation, its virtual time and its random numbers. One event runs at a
 * time, with all promises that it settles, so a seed determines the whole run. Each event belongs
 * to an actor. The events of a killed actor never run, and those of a paused one wait.
 * @module
 */

import { createCipheriv } from "node:crypto";
import { crc32 } from "node:zlib";
import type { Clock, Random, Scheduler } from "../../src/base/ports.ts";
import { abortable } from "../../src/base/timeout.ts";
import { chooser } from "../../src/platform/testing/chooser.ts";
import { randomOf } from "../../src/platform/testing/random.ts";

/** A broken promise of the product. */
export class Finding extends Error {
  readonly kind: string;

  constructor(kind: string, detail: string) {
    super(`${kind}: ${detail}`);
    this.kind = kind;
  }
}

/** Also serves as the handle of a global timer. */
class Event {
  cancelled = false;
  atMs = 0;
  order = 0;
  readonly actor: Actor;
  readonly run: () => void;

  constructor(actor: Actor, run: () => void) {
    this.actor = actor;
    this.run = run;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}

/** A process, or the rest of the world. */
export class Actor {
  readonly name: string;
  alive = true;
  /** The events that wait while the actor is paused; null while it runs. */
  held: Event[] | null = null;
  /** Called after each event, when its promises have settled. */
  afterEvent: () => void = () => {};
  /** True if an exception is the end of the process, and no fault of the product. */
  mayThrow: () => boolean = () => false;
  readonly onKill = new Set<() => void>();

  constructor(name: string) {
    this.name = name;
  }

  kill(): void {
    this.alive = false;
    for (const run of [...this.onKill]) run();
  }
}

export interface Trace {
  readonly print: (line: string) => void;
  readonly isDetailed: boolean;
}

/** The actor was killed, or has not answered in time. */
export class NoAnswer extends Error {}

const realImmediate = setImmediate;
const epochMs = Date.UTC(2030, 0, 1);
/** Node settles promises between two immediate callbacks, without a turn of its event loop. */
const stepsPerTurn = 256;

type Callback = (...args: unknown[]) => void;

interface Pace {
  /** Work takes time, so that a loop of immediate events reaches its deadline. */
  readonly immediateMs: number;
  readonly eventsMax: number;
}

const defaultPace: Pace = { immediateMs: 0.01, eventsMax: 3_000_000 };

export class World {
  nowMs = 0;
  events = 0;
  /** Checksum of all notes and packets, with their times. */
  fingerprint = 0;
  readonly outside = new Actor("world");
  current = this.outside;
  /** A number in [0, 1). */
  readonly chance: () => number;
  readonly random: Random;
  private readonly trace: Trace | null;
  private readonly pace: Pace;
  private readonly heap: Event[] = [];
  private order = 0;
  private outcome: { readonly error: unknown } | null = null;

  constructor(seed: number, trace: Trace | null = null, pace = defaultPace) {
    this.pace = pace;
    this.chance = chooser(Math.imul(seed, 0x9e3779b1));
    this.trace = trace;
    const key = Buffer.alloc(16);
    key.writeUInt32BE(seed);
    const stream = createCipheriv("aes-128-ctr", key, Buffer.alloc(16));
    this.random = randomOf((length) => stream.update(Buffer.alloc(length)));
  }

  between(least: number, most: number): number {
    return least + this.chance() * (most - least);
  }

  pick<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.chance() * choices.length)];
  }

  note(text: string): void {
    this.record(text);
    this.trace?.print(`${(this.nowMs / 1000).toFixed(3).padStart(8)}  ${text}`);
  }

  /** A note for the detailed trace only. */
  detail(text: string): void {
    if (this.trace?.isDetailed)
      this.trace.print(`${(this.nowMs / 1000).toFixed(3).padStart(8)}    ${text}`);
  }

  record(data: string | Uint8Array): void {
    this.fingerprint = crc32(data, (this.fingerprint + Math.floor(this.nowMs * 1000)) >>> 0);
  }

  after(ms: number, run: () => void, actor = this.outside): Event {
    return this.enqueue(new Event(actor, run), ms);
  }

  sleep(ms: number, actor = this.outside, signal?: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.after(ms, resolve, actor);
    if (signal === undefined) return promise;
    return abortable(promise, signal).finally(() => {
      timer.cancelled = true;
    });
  }

  /** @returns false if the condition does not hold within `ms`. */
  async until(holds: () => boolean, ms: number): Promise<boolean> {
    const endMs = this.nowMs + ms;
    while (!holds() && this.nowMs < endMs) await this.sleep(100);
    return holds();
  }

  /** Runs `work` in an actor, and gives its result to the outside. @throws NoAnswer. */
  ask<T>(actor: Actor, work: () => Promise<T>, ms: number): Promise<T> {
    return new Promise((resolve, reject) => {
      const end = (settle: () => void): void => {
        actor.onKill.delete(silent);
        timer.cancelled = true;
        this.after(0, settle);
      };
      const silent = (): void => end(() => reject(new NoAnswer(`${actor.name} gave no answer`)));
      const timer = this.after(actor.alive ? ms : 0, silent);
      actor.onKill.add(silent);
      const begin = async (): Promise<T> => work();
      const run = (): void =>
        void begin().then(
          (value) => end(() => resolve(value)),
          (error) => (actor.mayThrow() ? silent() : end(() => reject(error))),
        );
      this.after(0, run, actor);
    });
  }

  resume(actor: Actor): void {
    const { held } = actor;
    actor.held = null;
    for (const event of held ?? []) this.enqueue(event, 0);
  }

  /** @param skewMs - Returns the error of the machine's wall clock. */
  portsOf(actor: Actor, skewMs = () => 0): { clock: Clock; scheduler: Scheduler; random: Random } {
    const monotonicMs = (): number => this.nowMs + 1000;
    const nowMs = (): number => Math.floor(this.wallMs + skewMs());
    const scheduler: Scheduler = {
      yieldNow: () => this.sleep(this.pace.immediateMs, actor),
      delay: (ms, signal) => this.sleep(Math.max(1, ms), actor, signal),
    };
    const clock = { nowMs, monotonicMs, sinceBootMs: monotonicMs };
    return { clock, scheduler, random: this.random };
  }

  get wallMs(): number {
    return epochMs + this.nowMs;
  }

  /** Ends the run. Only the first call counts. */
  fail(error: unknown): void {
    this.outcome ??= { error };
  }

  /** Runs events until `main` ends. @throws the first failure. */
  async run(main: () => Promise<void>): Promise<void> {
    const restore = this.replaceGlobals();
    this.after(0, () => {
      main().then(
        () => this.fail(null),
        (error) => this.fail(error),
      );
    });
    while (this.outcome === null) {
      for (let n = 0; n < stepsPerTurn; n++) realImmediate(this.step);
      await new Promise((resolve) => realImmediate(resolve));
    }
    restore();
    if (this.outcome.error !== null) throw this.outcome.error;
  }

  private readonly thrown = (error: unknown): void => {
    if (this.current.mayThrow()) return;
    const text = `${this.current.name}: ${(error as Error).stack}`;
    this.fail(error instanceof Finding ? error : new Finding("crash", text));
  };

  private readonly step = (): void => {
    if (this.outcome !== null) return;
    try {
      const former = this.current;
      this.current = this.outside;
      if (former.alive) former.afterEvent();
      const event = this.next();
      this.current = event.actor;
      event.run();
    } catch (error) {
      this.thrown(error);
    }
  };

  private next(): Event {
    const { eventsMax } = this.pace;
    if (++this.events > eventsMax) throw new Finding("busy loop", `${eventsMax} events`);
    for (;;) {
      const event = this.dequeue();
      if (event.cancelled || !event.actor.alive) continue;
      this.nowMs = event.atMs;
      if (event.actor.held === null) return event;
      event.actor.held.push(event);
    }
  }

  /** A timer belongs to the actor whose event sets it. @returns a function that undoes this. */
  private replaceGlobals(): () => void {
    const clear = (event?: Event | null): void => {
      if (event instanceof Event) event.cancelled = true;
    };
    const timers = {
      setTimeout: (run: Callback, ms = 1, ...args: unknown[]) =>
        this.after(Math.max(1, ms), () => run(...args), this.current),
      setImmediate: (run: Callback, ...args: unknown[]) =>
        this.after(this.pace.immediateMs, () => run(...args), this.current),
      setInterval: (run: () => void, ms: number) => {
        const event: Event = new Event(this.current, () => {
          this.enqueue(event, ms);
          run();
        });
        return this.enqueue(event, ms);
      },
      clearTimeout: clear,
      clearInterval: clear,
      clearImmediate: clear,
    };
    const real = Object.keys(timers).map((name) => [name, Reflect.get(globalThis, name)]);
    Object.assign(globalThis, timers);
    process.on("unhandledRejection", this.thrown).on("uncaughtException", this.thrown);
    return () => {
      Object.assign(globalThis, Object.fromEntries(real));
      process.off("unhandledRejection", this.thrown).off("uncaughtException", this.thrown);
    };
  }

  private enqueue(event: Event, ms: number): Event {
    const { heap } = this;
    event.atMs = this.nowMs + ms;
    event.order = this.order++;
    let at = heap.length;
    for (; at > 0 && isBefore(event, heap[(at - 1) >> 1]); at = (at - 1) >> 1)
      heap[at] = heap[(at - 1) >> 1];
    heap[at] = event;
    return event;
  }

  private dequeue(): Event {
    const { heap } = this;
    const [first] = heap;
    const last = heap.pop();
    if (last === undefined) throw new Finding("deadlock", "no event is left");
    let at = 0;
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && isBefore(heap[child + 1], heap[child])) child++;
      if (isBefore(last, heap[child])) break;
      heap[at] = heap[child];
      at = child;
    }
    if (heap.length > 0) heap[at] = last;
    return first;
  }
}

function isBefore(one: Event, other: Event): boolean {
  return one.atMs < other.atMs || (one.atMs === other.atMs && one.order < other.order);
}
