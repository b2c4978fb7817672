/**
 * The calls between a supervisor and its node, over Node's IPC channel. Only the supervisor writes
 * the member file.
 * @module
 */
import type { EventEmitter } from "node:events";
import {
  type ErrorCode,
  type ErrorFacts,
  isStrongroomError,
  StrongroomError,
} from "../../base/errors.ts";
import type { MemberFile, NewAuthority } from "../../replica/api/machine-api.ts";
import type { MachineRequest, MachineSettings } from "./request.ts";

/** Where both children find the authority's certificate, and their own with its key. */
export const tlsPaths = { ca: "/proc/self/fd/3", own: "/proc/self/fd/4" } as const;

export interface NodeOrders
  extends Pick<MachineRequest, "options" | "redisFlags">,
    Pick<MachineSettings, "defaults" | "listenHost"> {
  readonly file: MemberFile;
  readonly secret: Buffer;
  /** True if an earlier step of the recovery has already waited for the former leaders. */
  readonly hasWaited: boolean;
  /** The supervisor's `protocolVersion`. The program may have been replaced since its start. */
  readonly protocol: number;
}

interface SentError {
  readonly code: ErrorCode;
  readonly detail: string;
  readonly facts?: ErrorFacts;
}

export interface SupervisorCalls {
  orders(_: null): NodeOrders;
  /** The node gets `changed` before the reply. */
  update(change: Partial<MemberFile>): void;
  adopt(authority: NewAuthority): void;
  distrustFormer(_: null): Promise<void>;
  say(text: string): void;
  /** The node is serving or, during a recovery, has written all data to its store. */
  ready(_: null): void;
  failed(error: SentError): void;
}

export interface NodeCalls {
  changed(file: MemberFile): void;
  describe(_: null): Promise<{ token: string; problem: string; toleratedFailures: number }>;
}

interface Message {
  readonly id: number;
  /** Absent in a reply. */
  readonly name?: string;
  readonly value?: unknown;
  readonly error?: SentError;
}

type Calls<T> = { [Name in keyof T]: (value: never) => unknown };

interface Channel extends Pick<EventEmitter, "on"> {
  send?(message: Message, done: (error: Error | null) => void): unknown;
}

export class Link<Remote extends Calls<Remote>> {
  private readonly channel: Channel;
  private readonly pending = new Map<number, PromiseWithResolvers<unknown>>();
  private lastId = 0;

  constructor(channel: Channel, handlers: SupervisorCalls | NodeCalls) {
    this.channel = channel;
    channel.on("message", (message: Message) => {
      if (message.name === undefined) this.settle(message);
      else void this.answer(message, handlers[message.name as keyof typeof handlers]);
    });
    channel.on("disconnect", () => {
      for (const id of this.pending.keys()) this.lose(id);
    });
  }

  /** @throws the handler's error; PEER_UNREACHABLE if the other process has ended. */
  call<Name extends keyof Remote & string>(name: Name, value: Parameters<Remote[Name]>[0]) {
    const id = ++this.lastId;
    const reply = Promise.withResolvers<unknown>();
    this.pending.set(id, reply);
    this.channel.send?.({ id, name, value }, (error) => error && this.lose(id));
    return reply.promise as Promise<Awaited<ReturnType<Remote[Name]>>>;
  }

  /** Like `call`, but for news that no longer matters if the other process has ended. */
  tell<Name extends keyof Remote & string>(name: Name, value: Parameters<Remote[Name]>[0]): void {
    this.channel.send?.({ id: 0, name, value }, () => {});
  }

  private lose(id: number): void {
    this.settle({ id, error: { code: "PEER_UNREACHABLE", detail: "the process has ended" } });
  }

  private settle({ id, value, error }: Message): void {
    const reply = this.pending.get(id);
    this.pending.delete(id);
    if (error === undefined) reply?.resolve(value);
    else reply?.reject(new StrongroomError(error.code, error.detail));
  }

  private async answer({ id, value }: Message, handler: (value: unknown) => unknown) {
    try {
      this.channel.send?.({ id, value: await handler(value) }, () => {});
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      this.channel.send?.({ id, error: { code: error.code, detail: error.detail } }, () => {});
    }
  }
}
