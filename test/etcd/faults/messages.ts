/**
 * Messages between the fault test and its node processes. Both sides send requests and responses.
 * @module
 */
import type { Row } from "./state.ts";

export interface ReadAnswer {
  /** The permission with which the node reads; empty if it has none. */
  readonly by: "period" | "barrier" | "";
  readonly last: number;
  readonly clockMs: number;
  readonly term: number;
  /** When the node answered, on the machine's monotonic clock, in microseconds. */
  readonly atUs: number;
}

/** Calls from the test to a node. */
export interface NodeCalls {
  /**
   * `refused`: the entry is not in the log and never will be. `unknown`: the outcome is not known.
   */
  append(name: string): { outcome: "acknowledged" | "refused" | "unknown"; index: number };
  read(): ReadAnswer;
  status(): { last: number; durable: number; leads: boolean };
  snapshot(): string;
  rows(): Row[];
  resign(): null;
}

/** Calls from a node to the test, which passes them on to another node. */
export interface TestCalls {
  /** The state of another node that has applied at least this entry; empty if there is none. */
  snapshot(atLeast: number): string;
  /** The index up to which the store of a node is durable; -1 if it does not answer. */
  durable(nodeId: string): number;
}

interface Question {
  readonly kind: "question";
  readonly id: number;
  readonly name: string;
  readonly argument: unknown;
}

interface Answer {
  readonly kind: "answer";
  readonly id: number;
  readonly value: unknown;
}

export interface Report {
  readonly kind: "leads" | "halted";
  readonly text: string;
}

type Calls = NodeCalls | TestCalls;
type Send = (message: Question | Answer) => void;

/** One side of the connection. */
export class Talk<Own extends Calls, Other extends Calls> {
  private readonly send: Send;
  private readonly answers: { [Name in keyof Own]: (argument: never) => unknown };
  private readonly waiting = new Map<number, (value: unknown) => void>();
  private lastId = 0;

  constructor(send: Send, answers: { [Name in keyof Own]: (argument: never) => unknown }) {
    this.send = send;
    this.answers = answers;
  }

  /** Resolves with null if the other side exits without answering. */
  ask<Name extends keyof Other & string>(
    name: Name,
    ...[argument]: Other[Name] extends (...args: infer Args) => unknown ? Args : never
  ): Promise<(Other[Name] extends (...args: never) => infer Result ? Result : never) | null> {
    return new Promise((resolve) => {
      const id = ++this.lastId;
      this.waiting.set(id, resolve as (value: unknown) => void);
      this.send({ kind: "question", id, name, argument });
    });
  }

  receive(message: Question | Answer): void {
    if (message.kind === "answer") {
      this.waiting.get(message.id)?.(message.value);
      this.waiting.delete(message.id);
      return;
    }
    const { id, name, argument } = message;
    void Promise.resolve(this.answers[name as keyof Own](argument as never)).then((value) =>
      this.send({ kind: "answer", id, value }),
    );
  }

  /** The other side has exited. */
  lost(): void {
    for (const resolve of this.waiting.values()) resolve(null);
    this.waiting.clear();
  }
}
