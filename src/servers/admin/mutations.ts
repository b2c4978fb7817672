/**
 * Runs each change once. Otherwise a client that lost the response could retry the request and
 * rotate a key twice. While a change is running, and for a while afterwards, a request with the
 * same id gets the same result; after a restart, the log itself recognizes old ids. A client waits
 * for a limited time and is then told how to get the result later, while the change continues.
 * Failures are forgotten, so that the same id can be retried.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import type { Random } from "../../base/ports.ts";
import { withTimeout } from "../../base/timeout.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";

const idBytes = 16;
const idPattern = /^[0-9a-f]{32}$/;

export interface MutationLimits {
  /** Maximum time that a client waits. */
  readonly waitMsMax: number;
  /** Maximum number of concurrent changes. */
  readonly runningMax: number;
  /** Number of results that are retained. */
  readonly rememberedMax: number;
}

export const mutationLimits: MutationLimits = {
  waitMsMax: 30_000,
  runningMax: 16,
  rememberedMax: 256,
};

interface Known {
  /** The request's method and content, because an id identifies only one change. */
  readonly asked: string;
  readonly outcome: Promise<unknown>;
}

export class Mutations {
  readonly #random: Random;
  readonly #limits: MutationLimits;
  readonly #known = new Map<string, Known>();
  #running = 0;

  constructor(random: Random, limits: MutationLimits = mutationLimits) {
    this.#random = random;
    this.#limits = limits;
  }

  /** The id of a request, or a new one if it has none. */
  idOf(given: string): string {
    if (given === "") return this.#random.public(idBytes).toString("hex");
    if (idPattern.test(given)) return given;
    throw new StrongroomError(
      "ADMIN_REQUEST_INVALID",
      "request_id must be 32 lower-case hex digits",
    );
  }

  /**
   * @param asked - The request's method and content, as a string.
   * @throws errors of `work`; ADMIN_OUTCOME_UNKNOWN, ADMIN_REQUEST_ID_REUSED, ADMIN_BUSY.
   */
  run<T>(id: string, asked: string, work: () => Promise<T>): Promise<T> {
    const known = this.#known.get(id);
    if (known === undefined) return this.#wait(id, this.#start(id, asked, work));
    if (known.asked !== asked)
      return Promise.reject(new StrongroomError("ADMIN_REQUEST_ID_REUSED", id));
    return this.#wait(id, known.outcome as Promise<T>);
  }

  #start<T>(id: string, asked: string, work: () => Promise<T>): Promise<T> {
    if (this.#running >= this.#limits.runningMax)
      return Promise.reject(new StrongroomError("ADMIN_BUSY"));
    this.#running++;
    const outcome = (async () => {
      try {
        return await work();
      } catch (error) {
        this.#known.delete(id);
        throw error;
      } finally {
        this.#running--;
      }
    })();
    this.#known.set(id, { asked, outcome });
    outcome.then(
      () => this.#forgetOldest(),
      () => {},
    );
    return outcome;
  }

  #forgetOldest(): void {
    const oldest = this.#known.keys();
    // The oldest results belong to completed changes. If a very slow change is still running, the
    // log recognizes its id.
    while (this.#known.size > this.#limits.rememberedMax)
      this.#known.delete(oldest.next().value as string);
  }

  #wait<T>(id: string, outcome: Promise<T>): Promise<T> {
    return withTimeout(keepAliveScheduler, this.#limits.waitMsMax, outcome, () => {
      const options = { facts: { isRunning: true } };
      throw new StrongroomError("ADMIN_OUTCOME_UNKNOWN", `request ${id} is still running`, options);
    });
  }
}
