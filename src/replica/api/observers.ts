/**
 * Reports the events of a replica to its front ends, such as the Redis server and the library. The
 * list of observers belongs to the node, so they stay attached when the node replaces its engine.
 * Hazard: most reports come while an entry is applied. An observer must not throw, and only
 * `ready` may run commands.
 * @module
 */
import type { EngineObserver } from "./engine-api.ts";

export class Observers {
  /** Replaced at each change, so that an observer may detach while a report is under way. */
  all: readonly EngineObserver[] = [];
  /** Belongs to the present engine, which collects only the key events that somebody wants. */
  onChange: () => void = () => {};

  /** @returns the function that detaches the observer. */
  attach(observer: EngineObserver): () => void {
    this.replace([...this.all, observer]);
    return () => this.replace(this.all.filter((other) => other !== observer));
  }

  private replace(all: readonly EngineObserver[]): void {
    this.all = all;
    this.onChange();
  }

  get pauseExpiry(): boolean {
    return this.all.some((observer) => observer.pausesExpiry === true);
  }

  /** Lets the clients of all front ends wait. @returns the function that ends the wait. */
  hold(): () => void {
    const releases = this.all.map((observer) => observer.hold?.());
    return () => {
      for (const release of releases) release?.();
    };
  }
}
