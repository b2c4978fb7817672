/**
 * The client of an embedded node: runs the commands of the library, in the order of the calls.
 * @module
 */
import { createHash } from "node:crypto";
import type { Audit, AuditEvent } from "../audit/event.ts";
import { type ErrorCode, errorTable, StrongroomError } from "../base/errors.ts";
import { Queue } from "../base/queue.ts";
import type { StrongroomNode } from "../node/open.ts";
import type { Client, QueuedCommand } from "../replica/api/engine-api.ts";
import { writeAlone } from "../replica/api/lone-client.ts";
import { type Value as RawValue, ReplyError, ValueReply } from "../resp/values.ts";
import { UserDirectory } from "../servers/redis/users.ts";
import { refusalOf } from "../state/acl/refusal.ts";
import { Args } from "../state/commands/args.ts";
import { type CommandSpec, isWrite } from "../state/commands/command.ts";
import { arityFits, arityText } from "../state/commands/errors.ts";
import { commandNamed, withoutContainer } from "../state/commands/table.ts";
import { CommandError } from "../state/keyspace/errors.ts";

const sha256 = (data: Uint8Array): Buffer => createHash("sha256").update(data).digest();

/** Strings are sent as UTF-8, numbers in decimal, bytes unchanged. */
export type Argument = string | number | bigint | Uint8Array;

function bytesOf(argument: Argument): Buffer {
  if (typeof argument === "string") return Buffer.from(argument, "utf8");
  if (argument instanceof Uint8Array)
    return Buffer.from(argument.buffer, argument.byteOffset, argument.byteLength);
  if (typeof argument === "number" || typeof argument === "bigint")
    return Buffer.from(String(argument), "latin1");
  throw new TypeError("an argument must be a string, a number or bytes");
}

interface Call {
  readonly db: number;
  readonly args: Args;
  /** See `Engine.write`. */
  readonly user: string | null;
  /** Null: a transaction. */
  readonly spec: CommandSpec | null;
  readonly queued: readonly QueuedCommand[];
  resolve(value: RawValue): void;
  reject(error: Error): void;
}

interface Prepared {
  /** See `Engine.write`. */
  readonly user: string | null;
  readonly spec: CommandSpec;
  readonly args: Args;
}

/** Names and rules of users have one character per byte. */
const latin1 = (text: string): string => Buffer.from(text, "utf8").toString("latin1");

function throwReply(error: unknown): never {
  throw error instanceof CommandError ? errorOf(new ReplyError(error.message)) : error;
}

const noUser = "NOPERM this user does not exist any more";

/** Strongroom's own errors arrive as `ERR [CODE] detail`. Convert them to StrongroomError. */
function errorOf(reply: ReplyError): Error {
  const match = /^(?:ERR|EXECABORT .*?:) \[([A-Z_]+)\] (.*)$/s.exec(reply.message);
  if (match === null || !Object.hasOwn(errorTable, match[1])) return reply;
  return new StrongroomError(match[1] as ErrorCode, match[2]);
}

/**
 * The client of an embedded node. Commands run in the order of the calls: writes are pipelined, and
 * a read waits for the writes before it.
 */
export class LibraryClient implements Client {
  readonly reply = new ValueReply();
  closed = false;
  private readonly node: StrongroomNode;
  private readonly audit: Audit;
  /** Identifies this process in the audit log. */
  private readonly caller: Pick<AuditEvent, "who" | "from">;
  private readonly users: UserDirectory;
  private readonly waiting = new Queue<Call>();
  private readonly inFlight = new Queue<Call>();

  constructor(node: StrongroomNode, audit: Audit, caller: Pick<AuditEvent, "who" | "from">) {
    this.node = node;
    this.audit = audit;
    this.caller = caller;
    this.users = new UserDirectory(node.engine.users, { sha256 });
    node.engine.onReady = () => this.pump();
  }

  setUser(name: string, rules: readonly string[]): Promise<void> {
    return this.users.set(latin1(name), rules.map(latin1)).catch(throwReply);
  }

  async deleteUser(name: string): Promise<boolean> {
    return (await this.users.delete([latin1(name)]).catch(throwReply)) === 1;
  }

  /** @param user - Null: everything is allowed. */
  call(user: string | null, db: number, words: readonly Argument[]): Promise<RawValue> {
    const { spec, args, user: limited } = this.prepared(user, words);
    const waiting = spec.blocking?.isMeant(args) === true ? spec.blocking.spec : spec;
    if (waiting.waits !== undefined)
      return writeAlone(this.node.engine, waiting, db, args).catch((error) => {
        throw error instanceof ReplyError ? errorOf(error) : error;
      });
    return this.enqueue({ db, args, spec, user: limited, queued: [] });
  }

  transaction(
    user: string | null,
    db: number,
    commands: readonly (readonly Argument[])[],
  ): Promise<RawValue> {
    const queued = commands.map((words) => ({ ...this.prepared(user, words), db, local: null }));
    return this.enqueue({ db, args: Args.of(), spec: null, user: null, queued });
  }

  /** @throws ReplyError also for a command that the user may not run. */
  private prepared(user: string | null, words: readonly Argument[]): Prepared {
    const found = prepared(words);
    if (user === null) return found;
    const rules = this.users.get(latin1(user));
    const refusal = rules === undefined ? noUser : refusalOf(rules, found.spec, found.args);
    if (refusal !== null) throw new ReplyError(refusal);
    return rules?.unrestricted ? found : { ...found, user: latin1(user) };
  }

  private enqueue(call: Omit<Call, "resolve" | "reject">): Promise<RawValue> {
    return new Promise((resolve, reject) => {
      this.waiting.push({ ...call, resolve, reject });
      this.pump();
    });
  }

  private pump(): void {
    for (let next = this.waiting.first; next !== undefined; next = this.waiting.first) {
      const changes = !this.closed && this.changes(next);
      if (this.closed) next.reject(new StrongroomError("NODE_STOPPING"));
      else if (changes ? this.node.engine.busy : this.inFlight.length > 0) return;
      this.waiting.shift();
      // The engine completes every transaction in order, also one that only reads.
      if (!this.closed) this.perform(next, changes || next.spec === null);
    }
  }

  private changes({ spec, db, args, queued }: Call): boolean {
    if (spec === null || !isWrite(spec)) return queued.some((command) => isWrite(command.spec));
    return this.inFlight.length > 0 || !this.node.engine.changesNothing(spec, db, args);
  }

  private perform(call: Call, settles: boolean): void {
    const { engine } = this.node;
    const { spec, db, args, user } = call;
    try {
      if (settles) this.inFlight.push(call);
      if (spec === null) engine.exec(this, call.queued, []);
      else if (settles) engine.write(this, spec, db, args, user);
      else engine.read(spec, db, args, this.reply, this, user);
      if (!settles) this.answer(call);
    } catch (error) {
      if (settles) this.inFlight.pop();
      const replied = error instanceof CommandError ? new ReplyError(error.message) : null;
      call.reject(replied === null ? (error as Error) : errorOf(replied));
    }
  }

  private answer(call: Call): void {
    const value = this.reply.take();
    if (value instanceof ReplyError) call.reject(errorOf(value));
    else call.resolve(value);
  }

  /** The reply object holds one reply at a time. */
  readonly hasDeferredReads = true;

  completed(): void {
    this.answer(this.inFlight.shift() as Call);
    this.pump();
  }

  readReady(): void {
    this.pump();
  }

  audited(record: AuditEvent): void {
    this.audit.note({ ...record, ...this.caller });
  }

  close(): void {
    this.closed = true;
    this.pump();
  }
}

/** @throws ReplyError for an unknown command or a wrong number of arguments. */
function prepared(words: readonly Argument[]): Prepared {
  const [name = "", ...rest] = words;
  const spec = commandNamed(bytesOf(name).toString("latin1"));
  if (spec === undefined)
    throw new ReplyError("ERR unknown command: the library only supports data commands");
  if (!arityFits(spec.arity, rest.length)) throw new ReplyError(arityText(spec.name));
  const args = Args.from(rest.map(bytesOf));
  return { args, spec: withoutContainer(spec, args), user: null };
}
