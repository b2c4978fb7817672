/**
 * Keeps the login and the selected database across redirections and lost connections. Hazard: a
 * command must not run twice, or outside its transaction. It is therefore sent again only after a
 * redirection, and a transaction never continues on another connection.
 * @module
 */
import { splitAddress } from "../../base/address.ts";
import { StrongroomError } from "../../base/errors.ts";
import { withTimeout } from "../../base/timeout.ts";
import type { ServerAddress } from "../../platform/net/outgoing.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import { authCommand, type Word } from "../../resp/requests.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import { addressText, Connection } from "./connection.ts";
import { printable } from "./format.ts";

/** Longer than the work budget of a request that keeps the node busy. */
const greetingMsMax = 15_000;
const redirectionsMax = 5;
/** After these, the server would no longer send one RESP2 reply for each command. */
const unsupported = /^(hello 3|p?sync|replconf|client reply|[ps]?unsubscribe)( |$)/;
const streaming = /^([ps]?subscribe|monitor)( |$)/;

export interface SessionOptions {
  readonly address: ServerAddress;
  /** The arguments of AUTH, or none. */
  readonly login: readonly Word[];
  readonly database: string;
  /** If set, the session continues after the server has refused its login or its database. */
  readonly onRefusal?: (reply: ReplyError) => void;
}

/** The first two words of a command, in lowercase. */
export function titleOf(words: readonly Buffer[]): string {
  const first = words.slice(0, 2).map((word) => word.toString("latin1", 0, 32));
  return first.join(" ").toLowerCase();
}

export class Session {
  login: readonly Word[];
  private readonly first: ServerAddress;
  private readonly onRefusal: SessionOptions["onRefusal"];
  private address: ServerAddress;
  private database: string;
  private connection: Connection | null = null;
  /** The commands since MULTI, or null outside a transaction. */
  private queued: (readonly Buffer[])[] | null = null;
  private isWatching = false;
  private isClosed = false;

  constructor({ address, login, database, onRefusal }: SessionOptions) {
    this.onRefusal = onRefusal;
    this.first = address;
    this.address = address;
    this.login = login;
    this.database = database;
  }

  get prompt(): string {
    const database = this.database === "0" ? "" : `[${this.database}]`;
    return `${printable(addressText(this.address))}${database}${this.queued ? "(TX)" : ""}> `;
  }

  /** True between MULTI and EXEC. */
  get isQueuing(): boolean {
    return this.queued !== null;
  }

  private get isInTransaction(): boolean {
    return this.queued !== null || this.isWatching;
  }

  /**
   * Opens a new connection, logs in, and selects the database.
   * @returns false if the server asks for a login.
   * @throws CLIENT_CONNECT_FAILED.
   */
  async connect(address = this.first): Promise<boolean> {
    this.close();
    this.isClosed = false;
    this.address = address;
    const connection = await Connection.open(address);
    if (this.isClosed) connection.close();
    this.connection = connection;
    return withTimeout(keepAliveScheduler, greetingMsMax, this.greet(connection), () => {
      connection.close();
      const detail = `${addressText(address)}: no reply within ${greetingMsMax / 1000} s`;
      throw new StrongroomError("CLIENT_CONNECT_FAILED", detail);
    });
  }

  private async greet(connection: Connection): Promise<boolean> {
    if (this.login.length > 0) this.check(await connection.call(authCommand(this.login)));
    // PING reveals a wrong port or certificate before any command is at risk.
    const selects = this.database !== "0";
    const reply = await connection.call(selects ? ["SELECT", this.database] : ["PING"]);
    if (reply instanceof ReplyError && reply.code === "NOAUTH") return false;
    if (selects || (reply instanceof ReplyError && reply.code === "DENIED")) this.check(reply);
    return true;
  }

  /**
   * Runs a command. Yields its reply, and for a subscription or MONITOR all later messages.
   * @throws CLIENT_CONNECT_FAILED, CLIENT_CONNECTION_LOST.
   */
  async *run(words: readonly Buffer[]): AsyncGenerator<Value> {
    const title = titleOf(words);
    const streams = streaming.test(title);
    if (unsupported.test(title) || (streams && this.queued !== null))
      return yield new ReplyError("ERR this client cannot run that command; use redis-cli");
    if (this.connection?.ended !== null) {
      if (this.isInTransaction) return yield this.abandon(title);
      await this.connect();
    }
    try {
      const reply = await this.redirected(words);
      this.follow(words, reply);
      yield reply;
      while (streams && !(reply instanceof ReplyError)) yield await this.current.receive();
    } catch (error) {
      if (title === "exec") this.endTransaction();
      // A server that shuts down does not reply.
      if (!/^shutdown( |$)/.test(title)) throw error;
    }
  }

  /** Also interrupts a command that is waiting. The next one opens a new connection. */
  close(): void {
    this.isClosed = true;
    this.connection?.close();
  }

  /** For requests that must stay on one connection. Call `connect` first. */
  get current(): Connection {
    return this.connection as Connection;
  }

  private check(reply: Value): void {
    if (!(reply instanceof ReplyError)) return;
    if (this.onRefusal !== undefined) return void this.onRefusal(reply);
    this.close();
    const detail = `${addressText(this.address)}: ${printable(reply.message)}`;
    throw new StrongroomError("CLIENT_CONNECT_FAILED", detail);
  }

  /** Answers the remaining commands of a transaction whose connection has ended. */
  private abandon(title: string): Value {
    const lost = "ERR the transaction was not run, because its connection has ended";
    if (title !== "exec" && title !== "discard") return new ReplyError(`${lost}; enter DISCARD`);
    this.endTransaction();
    return title === "exec" ? new ReplyError(lost) : "OK";
  }

  private async redirected(words: readonly Buffer[]): Promise<Value> {
    const isScript = /^(eval|fcall)/.test(titleOf(words));
    // A script can forge a redirection, which would repeat it and disclose the password. So a
    // read of its first key finds its node instead.
    if (isScript && Number(String(words[2])) > 0 && words.length > 3 && !this.isInTransaction)
      await this.redirected([Buffer.from("EXISTS"), words[3]]);
    for (let left = isScript || this.isInTransaction ? 0 : redirectionsMax; ; left--) {
      const reply = await this.current.call(words);
      const found =
        reply instanceof ReplyError && /^(MOVED|ASK) \d+ (\S*:\d+)$/.exec(reply.message);
      if (!found || left === 0) return reply;
      const { host, port } = splitAddress(found[2]);
      await this.connect({ host: host || this.address.host, port, tls: this.first.tls });
      if (found[1] === "ASK") await this.current.call(["ASKING"]);
    }
  }

  /** Updates what is known of the connection's state after a reply. */
  private follow(words: readonly Buffer[], reply: Value): void {
    const [name] = titleOf(words).split(" ");
    const { queued } = this;
    const isError = reply instanceof ReplyError;
    if (queued !== null && (name === "exec" || (name === "discard" && !isError))) {
      this.endTransaction();
      if (Array.isArray(reply)) for (const [n, one] of queued.entries()) this.follow(one, reply[n]);
    } else if (isError) return;
    else if (queued !== null && reply === "QUEUED") queued.push(words);
    else if (name === "multi") this.queued = [];
    else if (name === "watch" || name === "unwatch") this.isWatching = name === "watch";
    else if (name === "select") this.database = words[1].toString();
    else if (name === "auth") this.login = words.slice(1);
    else if (name === "hello") {
      const at = words.findIndex((word) => titleOf([word]) === "auth");
      if (at > 0) this.login = words.slice(at + 1, at + 3);
    } else if (name === "reset") {
      this.endTransaction();
      this.login = [];
      this.database = "0";
    }
  }

  private endTransaction(): void {
    this.queued = null;
    this.isWatching = false;
  }
}
