/**
 * Passes the transactions of one connection to the engine, after the dispatcher's waits. The
 * invariants of `dispatch.ts` apply.
 * @module
 */

import type { Client, QueuedCommand } from "../../../replica/api/client-api.ts";
import type { DiskWait } from "../../../replica/api/disk-wait.ts";
import type { WriteOutcome } from "../../../replica/api/engine-api.ts";
import type { WatchToken } from "../../../replica/api/watch-api.ts";
import type { RespParser } from "../../../resp/parser.ts";
import type { RespWriter } from "../../../resp/writer.ts";
import type { Args } from "../../../state/commands/args.ts";
import type { CommandSpec } from "../../../state/commands/command.ts";
import type { ClientConnection } from "../client-connection.ts";
import type { ConnectionServer, ParkedConnection, PauseReason } from "../connection-api.ts";
import type { TableEntry } from "../context.ts";
import type { Transaction } from "../session.ts";
import { receiversOf } from "./message-commands.ts";
import { checkedAgain } from "./permissions.ts";
import type { ReplyQueue } from "./reply-queue.ts";
import { countLongReplies, type ReplyWindow } from "./reply-window.ts";
import { newTransaction } from "./session.ts";
import { auditQueued } from "./transactions.ts";
import { isPermitted, WholeTransaction } from "./whole-transaction.ts";

type Commands = readonly QueuedCommand[];

type SubmittingClient = ClientConnection &
  ParkedConnection &
  Client & {
    readonly writer: RespWriter;
    readonly totals: { commands: number };
    lastCommand: string;
    fallsBehind(): boolean;
    waitWith(reason: PauseReason, entry: TableEntry, args: Args): void;
    awaitOrder(): void;
  };

interface Parts {
  readonly parser: RespParser;
  readonly order: ReplyQueue;
  readonly window: ReplyWindow;
  readonly diskWait: DiskWait;
  /** If it returns false, the connection must wait for a barrier before it reads. */
  confirmLeadership(): boolean;
}

/** All connections share it, because one command runs at a time. */
const whole = new WholeTransaction();
const noWatches: readonly WatchToken[] = [];

export class TransactionSubmitter {
  /** True if a rule of the audit log selects the user. */
  isAudited = false;
  private readonly server: ConnectionServer;
  private readonly client: SubmittingClient;
  private readonly parts: Parts;

  constructor(server: ConnectionServer, client: SubmittingClient, parts: Parts) {
    this.server = server;
    this.client = client;
    this.parts = parts;
  }

  /** @throws CommandError if the transaction is refused, in which case the caller replies. */
  submit(transaction: Transaction, watches: WatchToken[]): WriteOutcome {
    const { client, server } = this;
    const commands = checkedAgain(server, client, transaction);
    const isDue = this.isAudited && !transaction.isAudited;
    if (!isDue || watches.some(({ state }) => state === "changed"))
      return this.submitQueued(transaction, commands, watches);
    const who = { userName: client.session.user.name, remoteHost: client.remoteHost };
    const outcome = this.submitQueued(transaction, commands, watches);
    transaction.isAudited = outcome !== "waiting";
    if (transaction.isAudited) auditQueued(server, who, commands);
    return outcome;
  }

  private submitQueued(transaction: Transaction, commands: Commands, watches: WatchToken[]) {
    const { client, server } = this;
    const { order, window } = this.parts;
    for (const { outlivesClient, args } of transaction.publishes ? commands : [])
      if (outlivesClient && !order.isFull) order.receivers += receiversOf(server.pubsub, args);
    if (transaction.writes || !order.idle)
      window.add(countLongReplies(commands), window.popBytesOfAll(commands));
    if (!transaction.writes && !order.idle) return this.defer(commands, transaction.bytes);
    const outcome = this.exec(commands, watches);
    if (transaction.local || watches.length > 0 || order.isFull) client.awaitOrder();
    return outcome;
  }

  private exec(commands: Commands, watches: readonly WatchToken[]): WriteOutcome {
    const { order, diskWait } = this.parts;
    let outcome: WriteOutcome | "refused" = "refused";
    order.beginSubmission();
    try {
      outcome = this.server.engine.exec(this.client, commands, watches, diskWait);
    } finally {
      order.endSubmission(outcome);
    }
    return outcome;
  }

  /** Lets a transaction without writes run after the connection's pending writes. */
  private defer(commands: Commands, bytes: number): WriteOutcome {
    const { order, diskWait } = this.parts;
    for (const { spec, db, args, user = null } of commands) {
      if (spec === null) continue;
      if (!this.server.engine.prepareRead(this.client, spec, db, args, user, diskWait))
        return "waiting";
    }
    order.defer({ kind: "transaction", commands }, bytes);
    return "proposed";
  }

  /**
   * Runs MULTI and the commands up to its EXEC in one step. The connection must not need any checks
   * other than those of a plain data command.
   * @returns false if nothing has happened, and MULTI must run on its own.
   */
  submitWhole(multi: TableEntry, args: Args): boolean {
    const { server, client } = this;
    const { engine } = server;
    const { session } = client;
    if (session.watches.length > 0 || server.isDivided || engine.isOutOfMemory) return false;
    if (!isPermitted(session, multi, args)) return false;
    try {
      const exec = whole.find(server, session, this.parts.parser);
      if (exec === null || !this.admitWhole()) return false;
      const calls = server.callsToTime(multi);
      const beginMs = calls > 0 ? server.host.clock.monotonicMs() : 0;
      this.skipWhole(multi, exec);
      if (calls > 0) server.timed(client, multi, args, beginMs, calls);
      if (!whole.writes && !this.parts.confirmLeadership()) this.queueWhole(exec, "barrier");
      else if (this.execWhole(exec) === "waiting") this.queueWhole(exec, "disk");
      else if (this.parts.order.isFull) client.awaitOrder();
      return true;
    } finally {
      whole.release();
    }
  }

  /** Takes room for the replies, and the turn to write. @returns false if EXEC would wait. */
  private admitWhole(): boolean {
    const { server, client } = this;
    const { order, window } = this.parts;
    if (!whole.writes) return order.idle && !client.fallsBehind();
    const longReplies = countLongReplies(whole.commands);
    const popBytes = longReplies > 0 ? window.popBytesOfAll(whole.commands) : 0;
    if (longReplies > 0 && !order.idle && !window.requestRoom(popBytes)) return false;
    if (longReplies > 0 && client.fallsBehind()) return false;
    if (!server.writers.requestTurn(client)) return false;
    window.add(longReplies, popBytes);
    return true;
  }

  /** Counts and answers the commands as if they had been parsed and queued. */
  private skipWhole(multi: TableEntry, exec: TableEntry): void {
    const { server, client } = this;
    const { length } = whole.commands;
    this.parts.parser.skipTo(whole.end);
    server.stats.commands += length + 1;
    client.totals.commands += length + 1;
    client.lastCommand = exec.name;
    multi.stats.calls++;
    this.parts.order.acknowledge(client.writer, true, length);
  }

  private execWhole(exec: TableEntry): WriteOutcome {
    const { server, client } = this;
    const { order } = this.parts;
    const calls = server.callsToTime(exec);
    const beginMs = calls > 0 ? server.host.clock.monotonicMs() : 0;
    let outcome: WriteOutcome = "answered";
    try {
      outcome = this.exec(whole.commands, noWatches);
      if (outcome !== "waiting" && this.isAudited) auditQueued(server, client, whole.commands);
    } catch (error) {
      const text = server.errorText(error);
      server.countError(exec, text);
      if (order.idle) client.writer.error(text);
      else order.deferReply((reply) => reply.error(text), client.writer.resp3, 0);
    }
    if (outcome === "waiting") return outcome;
    exec.stats.calls++;
    if (calls > 0) server.timed(client, exec, whole.execArgs, beginMs, calls);
    return outcome;
  }

  /** Queues the commands after all, because EXEC must wait. */
  private queueWhole(exec: TableEntry, reason: PauseReason): void {
    const { server, client } = this;
    const transaction = newTransaction(client.session.db);
    for (const { spec, args } of whole.commands) {
      const entry = server.entryOf.get(spec as CommandSpec) as TableEntry;
      const refusal = server.queue(client, transaction, entry, args);
      transaction.aborted ||= refusal !== null;
    }
    client.session.transaction = transaction;
    client.refresh();
    client.waitWith(reason, exec, whole.execArgs);
  }
}
