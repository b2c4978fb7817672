/**
 * The client of an embedded node: runs the commands of the library, in the order of the calls.
 * @module
 */

import type { Audit, AuditEvent } from "../audit/event.ts";
import { parseError, StrongroomError } from "../base/errors.ts";
import { outputGate } from "../base/output-gate.ts";
import { Queue } from "../base/queue.ts";
import type { StrongroomNode } from "../node/open.ts";
import { keepingAlive, systemScheduler } from "../platform/process/scheduler.ts";
import type { Client, QueuedCommand } from "../replica/api/client-api.ts";
import { DiskWait, type NamedCommand } from "../replica/api/disk-wait.ts";
import type { WriteOutcome } from "../replica/api/engine-api.ts";
import type { WatchToken } from "../replica/api/watch-api.ts";
import { type Value as RawValue, ReplyError, ValueReply } from "../resp/values.ts";
import { subjectOfChange } from "../servers/redis/audit.ts";
import { refusalOf } from "../state/acl/refusal.ts";
import { Args } from "../state/commands/args.ts";
import { type CommandSpec, isWrite } from "../state/commands/command.ts";
import { arityFits, arityText } from "../state/commands/errors.ts";
import { commandNamed, withoutContainer } from "../state/commands/table.ts";
import { CommandError } from "../state/keyspace/errors.ts";
import type { UserChange, UserDirectory } from "../stored-settings/users.ts";
import { CallAudit } from "./audit.ts";
import type { Argument } from "./replies.ts";
import { EmbeddedServer, executedByServer, latin1, type ServerCall } from "./server.ts";
import { type OnMessage, type Subscription, subscribe } from "./subscription.ts";

function bytesOf(argument: Argument): Buffer {
  if (typeof argument === "string") return Buffer.from(argument, "utf8");
  if (argument instanceof Uint8Array)
    return Buffer.from(argument.buffer, argument.byteOffset, argument.byteLength);
  if (typeof argument === "number" || typeof argument === "bigint")
    return Buffer.from(String(argument), "latin1");
  throw new TypeError("an argument must be a string, a number or bytes");
}

interface Call {
  /** Starts the call. @returns false if it has to wait for earlier calls or for the engine. */
  start(call: Call): boolean;
  /** Absent unless the call is a single command. */
  readonly command?: NamedCommand | undefined;
  resolve(value: RawValue): void;
  reject(error: unknown): void;
}

interface Prepared {
  /** See `Engine.write`. */
  readonly user: string | null;
  readonly spec: CommandSpec;
  readonly args: Args;
}

function thrown(error: unknown): unknown {
  return error instanceof CommandError ? errorOf(new ReplyError(error.message)) : error;
}

function settle(call: Call, value: RawValue): void {
  const send = (): void => {
    if (value instanceof ReplyError) call.reject(errorOf(value));
    else call.resolve(value);
  };
  outputGate.deliver(send, call.reject);
}

/**
 * Number of calls without disk access after which the client yields to the event loop. Otherwise a
 * loop that awaits reads would starve timers and socket clients.
 */
const quickCallsMax = 1000;

/** The methods that replace commands which need a connection. */
const methods: readonly [commands: RegExp, method: string][] = [
  [/^(multi|exec|discard)$/, "transaction"],
  [/^(un)?watch$/, "watch"],
  [/^(un)?subscribe$/, "subscribe"],
  [/^p(un)?subscribe$/, "psubscribe"],
  [/^select$/, "select"],
  [/^acl$/, "setUser"],
  [/^auth$/, "as"],
];

/** Strongroom's own errors arrive as `ERR [CODE] detail`. Convert them to StrongroomError. */
function errorOf(reply: ReplyError): Error {
  return parseError(reply.message) ?? reply;
}

/** The library has no UNWATCH, so a watch lasts until the application drops it. */
const unreachableWatches = new FinalizationRegistry<WatchToken>((token) => token.release());

/**
 * The client of an embedded node. Commands run in the order of the calls: writes are pipelined, and
 * a read waits for the writes before it. A blocking command delays later reads only until it
 * blocks.
 */
export class LibraryClient implements Client {
  readonly reply = new ValueReply();
  /** Calls that were made before `close` still get their replies. */
  readonly closed = false;
  readonly server: EmbeddedServer;
  private readonly subscriptions = new Set<Subscription>();
  private readonly node: StrongroomNode;
  private readonly audit: Audit;
  /** Identifies this process in the audit log. */
  private readonly caller: Pick<AuditEvent, "who" | "from">;
  private readonly users: UserDirectory;
  private readonly calls: CallAudit;
  /** These record the application's own transactions and scripts. */
  readonly runsQueued: NonNullable<Client["runsQueued"]>;
  readonly ranInScript: NonNullable<Client["ranInScript"]>;
  private readonly waiting = new Queue<Call>();
  private readonly inFlight = new Queue<Call>();
  /** Submitted blocking commands that have neither been answered nor blocked yet. */
  private readonly blocking = new Set<Call>();
  /**
   * True while a call runs exclusively, such as a change to a user. Later calls may depend on it.
   */
  private isAlone = false;
  /** Transactions with watches, which later calls must not overtake if they are proposed again. */
  private readonly watched = new WeakSet<Call>();
  private readonly diskWait = new DiskWait(
    () => this.pump(),
    () => this.upcoming(),
  );
  /** Calls without disk access since this client last yielded to the event loop. */
  private quickCalls = 0;
  private isPumping = false;
  /** The error for all further calls, or null while the database is open. */
  private closedBy: StrongroomError | null = null;

  constructor(node: StrongroomNode, audit: Audit, caller: Pick<AuditEvent, "who" | "from">) {
    this.node = node;
    this.audit = audit;
    this.caller = caller;
    this.users = node.engine.users;
    this.calls = new CallAudit(audit, this.users, caller);
    const own = this.calls.of(null);
    this.runsQueued = own.runsQueued;
    this.ranInScript = own.ranInScript;
    this.server = new EmbeddedServer(node.engine, audit, caller);
    node.engine.attach({ ready: () => this.pump() });
  }

  get databaseCount(): number {
    return this.node.engine.databaseCount;
  }

  async setUser(name: string, rules: readonly string[]): Promise<void> {
    await this.changeUsers("acl|setuser", () => this.users.set(latin1(name), rules.map(latin1)));
  }

  async deleteUser(name: string): Promise<boolean> {
    return (await this.changeUsers("acl|deluser", () => this.users.delete([latin1(name)]))) === 1;
  }

  /** Records the changes in the audit log. @returns the number of changes. */
  private async changeUsers(what: string, change: () => Promise<UserChange[]>): Promise<number> {
    const changes = await this.alone(change);
    for (const one of changes) this.audited({ event: "command", what, ...subjectOfChange(one) });
    return changes.length;
  }

  /** Runs `work` after the earlier calls, and before the later ones. */
  async alone<T>(work: () => T | Promise<T>): Promise<T> {
    let result: T | undefined;
    await this.enqueue((call) => {
      if (!this.idle) return false;
      this.isAlone = true;
      // The engine may be inside a command now, whose keyspace events come first.
      void Promise.resolve()
        .then(async () => {
          result = await work();
          return null;
        })
        .then(call.resolve, (error) => call.reject(thrown(error)))
        .then(() => {
          this.isAlone = false;
          this.pump();
        });
      return true;
    });
    return result as T;
  }

  /** @param user - If null, everything is allowed. */
  call(user: string | null, db: number, words: readonly Argument[]): Promise<RawValue> {
    const command = this.prepared(words);
    if ("entry" in command) return this.alone(() => this.askServer(user, command));
    const start = (call: Call): boolean => {
      const isStarted = this.run(call, user, db, this.permitted(user, db, command));
      if (isStarted) this.calls.of(user).called(command.spec, command.args, db);
      return isStarted;
    };
    return this.enqueue(start, { ...command, db });
  }

  private async askServer(user: string | null, command: ServerCall): Promise<RawValue> {
    const reply = new ValueReply();
    await this.server.run(user, command, reply);
    const value = reply.take();
    if (value instanceof ReplyError) throw errorOf(value);
    return value;
  }

  /** The state of the keys after the earlier calls, for `transaction`. */
  watch(user: string | null, db: number, keys: readonly Argument[]): Promise<WatchToken[]> {
    const names = keys.map((key) => Buffer.from(bytesOf(key)));
    if (names.length === 0) throw new ReplyError(arityText("watch"));
    return this.alone(() => {
      if (user !== null) this.server.check(user, { ...this.server.find("watch", names), db });
      this.calls.of(user).watched(Args.from(names), db);
      const tokens: WatchToken[] = [];
      for (const key of names) {
        const token = this.node.engine.watch(db, key);
        tokens.push(token);
        unreachableWatches.register(tokens, token);
      }
      return tokens;
    });
  }

  subscribe(
    user: string | null,
    command: "subscribe" | "psubscribe",
    names: Argument | readonly Argument[],
    onMessage: OnMessage,
  ): Promise<Subscription> {
    const words = [names].flat().map(bytesOf);
    return this.alone(() => {
      const { server, subscriptions } = this;
      const subscription = subscribe(server, user, server.find(command, words), onMessage);
      subscriptions.add(subscription);
      void subscription.closed.then(() => subscriptions.delete(subscription));
      return subscription;
    });
  }

  /** @returns the replies, or null if a watched key has changed. */
  transaction(
    user: string | null,
    db: number,
    commands: readonly (readonly Argument[])[],
    watches: readonly WatchToken[] = [],
  ): Promise<RawValue> {
    const { engine } = this.node;
    const all = commands.map((words) => this.prepared(words));
    const specs = all.flatMap((each) => ("entry" in each ? [] : [each.spec]));
    const writes = specs.some(isWrite);
    // The size estimate for a copy must take the earlier writes into account.
    const copies = specs.some(({ cost }) => cost.changes === "copies");
    return this.enqueue((call) => {
      if (writes && engine.busy) return this.awaitReady();
      if ((!writes || copies || watches.length > 0) && !this.idle) return false;
      const queued = all.map((each) => this.queued(user, db, each));
      const client = this.clientOf(user);
      if (watches.length > 0) this.watched.add(call);
      return this.submit(call, () => engine.exec(client, queued, watches, this.diskWait));
    });
  }

  /**
   * Returns this client acting as a user, to whom the failure is attributed if a write makes its
   * log entry fail.
   */
  private clientOf(user: string | null): Client {
    if (user === null) return this;
    const { runsQueued, ranInScript, denied } = this.calls.of(user);
    return {
      runsQueued,
      ranInScript,
      denied,
      userName: latin1(user),
      reply: this.reply,
      closed: false,
      hasDeferredReads: true,
      completed: () => this.completed(),
      readReady: () => this.readReady(),
      audited: (record) => this.audited(record),
    };
  }

  /** @throws ReplyError for a command that may not be part of this transaction. */
  private queued(user: string | null, db: number, command: Prepared | ServerCall): QueuedCommand {
    if (!("entry" in command)) return { ...this.permitted(user, db, command), db, local: null };
    const { server } = this;
    const { entry, args } = command;
    if (entry.name.startsWith("config"))
      throw new ReplyError("ERR Command not allowed inside a transaction");
    server.check(user, command);
    return { spec: null, db, args, local: (reply) => void server.run(user, command, reply) };
  }

  /** @throws ReplyError for an unknown command or a wrong number of arguments. */
  private prepared(words: readonly Argument[]): Prepared | ServerCall {
    const [first = "", ...rest] = words;
    const name = bytesOf(first).toString("latin1").toLowerCase();
    const spec = commandNamed(name);
    if (spec === undefined) {
      if (!executedByServer.includes(name)) throw unknownCommand(name);
      if (this.closedBy !== null) throw this.closedBy;
      return this.server.find(name, rest.map(bytesOf));
    }
    if (!arityFits(spec.arity, rest.length)) throw new ReplyError(arityText(spec.name));
    const args = Args.from(rest.map(bytesOf));
    return { args, spec: withoutContainer(spec, args), user: null };
  }

  /** @throws ReplyError, including for a command that the user may not run. */
  private permitted(user: string | null, db: number, found: Prepared): Prepared {
    const loading = this.node.engine.importGate.refusalOf(found.spec);
    if (loading !== null) throw new ReplyError(loading);
    if (user === null) return found;
    try {
      const rules = this.server.userNamed(user);
      const refusal = refusalOf(rules, found.spec, found.args, db);
      if (refusal !== null) throw new ReplyError(refusal);
      return rules.unrestricted ? found : { ...found, user: latin1(user) };
    } catch (error) {
      this.calls.of(user).forbidden(found.spec, found.args, db);
      throw error;
    }
  }

  private enqueue(start: Call["start"], command?: NamedCommand): Promise<RawValue> {
    if (this.closedBy !== null) return Promise.reject(this.closedBy);
    const answered = new Promise<RawValue>((resolve, reject) => {
      this.waiting.push({ start, command, resolve, reject });
      this.pump();
    });
    return keepingAlive(() => answered);
  }

  private *upcoming(): Generator<NamedCommand> {
    for (let n = 1; ; n++) {
      const command = this.waiting.at(n)?.command;
      if (command === undefined) return;
      yield command;
    }
  }

  /** True if all submitted commands were applied. */
  private get idle(): boolean {
    return this.inFlight.length + this.blocking.size === 0;
  }

  /** Starts calls in order until one has to wait. A call may complete while it is started. */
  private pump(): void {
    if (this.isPumping || this.diskWait.isWaiting) return;
    this.isPumping = true;
    for (let next = this.waiting.first; next !== undefined; next = this.waiting.first) {
      const { first } = this.inFlight;
      if (first !== undefined && this.watched.has(first)) break;
      try {
        if (this.isAlone || this.quickCalls >= quickCallsMax || !next.start(next)) break;
      } catch (error) {
        next.reject(thrown(error));
      }
      this.waiting.shift();
      if (this.idle && ++this.quickCalls === quickCallsMax) void this.yieldTurn();
    }
    this.isPumping = false;
  }

  private async yieldTurn(): Promise<void> {
    await systemScheduler.yieldNow();
    this.quickCalls = 0;
    this.pump();
  }

  private run(call: Call, name: string | null, db: number, command: Prepared): boolean {
    const client = this.clientOf(name);
    const { spec: named, args, user } = command;
    const { engine } = this.node;
    const { diskWait } = this;
    const spec = named.blocking?.isMeant(args) === true ? named.blocking.spec : named;
    const blocks = spec.waits !== undefined;
    if (
      blocks ||
      (isWrite(spec) && !(this.idle && engine.changesNothing(client, spec, db, args, diskWait)))
    ) {
      if (engine.busy) return this.awaitReady();
      if (blocks) return this.block(call, name, db, { ...command, spec });
      return this.submit(call, () => engine.write(client, spec, db, args, user, diskWait));
    }
    if (!this.idle) return false;
    const reply = new ValueReply();
    if (engine.read(spec, db, args, reply, client, user, diskWait) === "waiting") return false;
    settle(call, reply.take());
    return true;
  }

  /** Makes the next call wait for the end of the backpressure. */
  private awaitReady(): false {
    this.node.engine.requestReady();
    return false;
  }

  /**
   * Counts the call as in flight beforehand, because `send` may already complete it.
   * @returns false if the call is waiting for the disk.
   */
  private submit(call: Call, send: () => WriteOutcome): boolean {
    let isAccepted = false;
    this.inFlight.push(call);
    try {
      isAccepted = send() !== "waiting";
    } finally {
      if (!isAccepted) this.inFlight.pop();
    }
    return isAccepted;
  }

  /**
   * A blocking command has a client of its own, because its reply may follow later replies. It ends
   * when its user loses the permission.
   */
  private block(call: Call, user: string | null, db: number, command: Prepared): boolean {
    const { engine } = this.node;
    const reply = new ValueReply();
    let detach: (() => void) | undefined;
    const release = (): void => {
      // The engine is in the middle of a command, so no read may run now.
      if (this.blocking.delete(call)) queueMicrotask(() => this.pump());
    };
    const userChanged = (): void => {
      try {
        this.permitted(user, db, command);
      } catch {
        engine.blocked.end(client, "forbidden");
      }
    };
    const client: Client = {
      userName: this.clientOf(user).userName,
      reply,
      closed: false,
      hasDeferredReads: true,
      readReady() {},
      parked() {
        if (user !== null) detach ??= engine.attach({ userChanged });
        // A client of a listener may have changed the user since the command was submitted.
        queueMicrotask(userChanged);
        release();
      },
      completed() {
        detach?.();
        settle(call, reply.take());
        release();
      },
    };
    const outcome = engine.write(client, command.spec, db, command.args, null, this.diskWait);
    if (outcome === "proposed") this.blocking.add(call);
    return outcome !== "waiting";
  }

  /** The reply object holds one reply at a time. */
  readonly hasDeferredReads = true;

  completed(): void {
    settle(this.inFlight.shift() as Call, this.reply.take());
    this.pump();
  }

  readReady(): void {
    this.pump();
  }

  audited(record: AuditEvent): void {
    this.audit.note({ ...record, ...this.caller });
  }

  /**
   * Rejects later calls. Resolves when every earlier call has been answered or is blocked waiting
   * for an element.
   */
  async close(reason = new StrongroomError("NODE_STOPPING")): Promise<void> {
    const drained = this.enqueue((call) => {
      if (this.idle) call.resolve(null);
      return this.idle;
    });
    this.closedBy = reason;
    await drained;
    // The messages of the last write are delivered first.
    await systemScheduler.yieldNow();
    for (const subscription of this.subscriptions) subscription.close();
  }
}

function unknownCommand(name: string): ReplyError {
  const method = methods.find(([commands]) => commands.test(name))?.[1];
  const advice =
    method === undefined
      ? `the library runs data commands and ${executedByServer.join(", ")}; use listen for others`
      : `use the method ${method} instead`;
  return new ReplyError(`ERR unknown command: ${advice}`);
}
