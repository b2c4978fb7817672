/**
 * One call to an action: the caller with their permissions, and the components that all actions
 * use.
 * @module
 */

import { type AuditSubject, queueSubject } from "../../audit/event.ts";
import { StrongroomError } from "../../base/errors.ts";
import { workKind } from "../../replica/api/activity.ts";
import { call, readInternal, readInternalLocally, unlessError } from "../../replica/api/call.ts";
import type { CommandEngine } from "../../replica/api/engine-api.ts";
import type { QueueCounters } from "../../replica/api/queue-api.ts";
import type { Value } from "../../resp/values.ts";
import { CommandAccess } from "../../state/acl/access.ts";
import { noDatabase } from "../../state/acl/databases.ts";
import {
  type QueueAction,
  queueActions,
  queueCommandName,
  queueKeyName,
} from "../../state/acl/queue-actions.ts";
import type { User } from "../../state/acl/user.ts";
import { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { configureQueue } from "../../state/commands/queues/configure.ts";
import { Queue } from "../../state/commands/queues/queue.ts";
import { rowsChanged } from "../../state/commands/server/change-rows.ts";
import type { Database } from "../../state/keyspace/api.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { AccessAudit, Way } from "../access-audit.ts";
import { noSuchQueue, SqsError } from "./errors.ts";
import { isCorruption, needsLeader } from "./failures.ts";
import type { Ids, SqsHost } from "./host.ts";
import type { MemoryLimiter } from "./memory-limiter.ts";
import { nameInUrl } from "./names.ts";
import { redriveOf } from "./policies.ts";
import type { Polling } from "./polling.ts";
import type { Exchange, SqsAttempt } from "./protocol/http.ts";
import type { Result } from "./protocol/protocols.ts";
import { type Input, type Members, type Shape, structure } from "./protocol/shapes.ts";
import { parseSettings, type Settings, settingsOf } from "./settings.ts";
import { requiresTls } from "./tls-policy.ts";

const outcomeUnknown = (): Error => new StrongroomError("QUEUE_OUTCOME_UNKNOWN");

export interface Parts {
  /** The current engine. A node replaces it when it installs a snapshot. */
  readonly engine: () => CommandEngine;
  /** @throws NODE_STOPPING once the service has closed. */
  readonly requireOpen: () => void;
  /** False if this node is stopping or is not the leader, so that no receive may wait here. */
  readonly mayWait: () => boolean;
  readonly polling: Polling;
  readonly access: AccessAudit;
  readonly host: SqsHost;
  readonly ids: Ids;
  /** Limits the memory for the messages in replies. */
  readonly limiter: MemoryLimiter;
  readonly counts: Record<Exclude<keyof QueueCounters, "actions" | "waiting">, number>;
}

export interface Caller {
  /** The id of the access key, if there is one. */
  readonly keyId?: string;
  /**
   * The user's current state, or null for an operator. @throws SqsError once access has been
   * revoked.
   */
  user(): User | null;
}

export interface Action<Given = never> {
  readonly permission: QueueAction;
  readonly input: Shape<Given>;
  run(call: Call, input: Given): Promise<Result>;
}

export function action<Of extends Members>(
  permission: QueueAction,
  members: Of,
  run: (call: Call, input: Input<Of>) => Promise<Result>,
): Action<Input<Of>> {
  return { permission, input: structure(members), run };
}

const accesses = new Map(
  Object.entries(queueActions).map(([name, { flags }]) => {
    const rules = { keys: { first: 2, last: 2, step: 1 }, keySpecs: [{ flags }] };
    return [name, new CommandAccess(queueCommandName(name), false, rules)];
  }),
);

/**
 * The maximum number of attempts to change settings that other clients are changing concurrently.
 */
const attemptsMax = 100;

/** The parts of a request that actions need besides their parameters. */
type Context = Pick<
  SqsAttempt,
  "from" | "origin" | "region" | "account" | "isSecure" | "headers" | "waitedMs"
>;

const withoutTls =
  "with an explicit deny in a resource-based policy: the queue's Policy requires TLS. Connect to " +
  "--sqs-tls-port, or set an https --sqs-url if a proxy terminates TLS and sends " +
  "X-Forwarded-Proto.";

/** @returns "" if the queue does not exist or cannot be read. */
export const queueIdOf = ({ engine }: Parts, name: string): Promise<string> =>
  readInternal(engine(), (db) => parseSettings(new Queue(db, name).settings)?.id ?? "").catch(
    () => "",
  );

export class Call {
  /** For the audit log: the first queue that was checked, and the destination of a move task. */
  queue: string | null = null;
  destination: string | null = null;
  /** The id of that queue, if the action deletes it. */
  deletedId = "";
  readonly parts: Parts;
  readonly caller: Caller;
  readonly exchange: Exchange;
  readonly context: Context;
  private readonly permission: QueueAction;
  /** After the call's own write, this node's data is recent enough even if it no longer leads. */
  private hasWritten = false;
  /** The queues whose access has been recorded. A long poll checks its queue repeatedly. */
  private readonly recorded: string[] = [];

  constructor(
    parts: Parts,
    caller: Caller,
    permission: QueueAction,
    context: Context,
    exchange: Exchange,
  ) {
    this.parts = parts;
    this.caller = caller;
    this.permission = permission;
    this.context = context;
    this.exchange = exchange;
  }

  /**
   * Runs a write on behalf of the caller, and resolves when it is durable and applied.
   * @throws CommandError for an error reply; QUEUE_OUTCOME_UNKNOWN; NODE_STOPPING.
   */
  async write(spec: CommandSpec, args: Args): Promise<Value> {
    const { engine, requireOpen } = this.parts;
    const userName = this.caller.user()?.name;
    const options = { userName, late: outcomeUnknown, check: requireOpen };
    const reply = unlessError(await call(engine(), spec, 0, args, options));
    this.hasWritten = true;
    return reply;
  }

  /** Like `readInternal`, as the caller's work. @throws CommandError if the action is blocked. */
  async look<Found>(read: (db: Database) => Found): Promise<Found> {
    try {
      return await this.readAsCaller(read);
    } catch (error) {
      // The next leader must not repeat a request whose write has been applied.
      throw this.hasWritten && needsLeader(error) ? outcomeUnknown() : error;
    }
  }

  private readAsCaller<Found>(read: (db: Database) => Found): Promise<Found> {
    const engine = this.parts.engine();
    const userName = this.caller.user()?.name;
    const command = { name: queueCommandName(this.permission) };
    return (this.hasWritten ? readInternalLocally : readInternal)(engine, (db) => {
      const refusal = userName === undefined ? null : engine.blockOf(command, userName);
      if (refusal !== null) throw new CommandError(refusal);
      const outer = engine.activity.enterCommand(workKind.read, command, userName);
      try {
        return read(db);
      } finally {
        engine.activity.leave(outer);
      }
    });
  }

  /** @param queue - If null, only the action is checked. */
  may(queue: string | null, permission = this.permission): boolean {
    const user = this.caller.user();
    if (user === null || user.unrestricted) return true;
    const args = queue === null ? new Args() : Args.of(queueKeyName(queue));
    return user.denial(accesses.get(permission) as CommandAccess, args, noDatabase) === null;
  }

  private record(queue: string, permission: QueueAction, way: Way): void {
    const { access, engine } = this.parts;
    if (engine().users.auditRules.keys.length === 0) return;
    if (way === "direct" && this.recorded.includes(queue)) return;
    this.recorded.push(queue);
    const who = {
      userName: this.caller.user()?.name ?? "",
      remoteHost: this.context.from,
    };
    const name = queueCommandName(this.permission);
    const command = { name, access: accesses.get(permission) as CommandAccess, spec: null };
    access.called(who, command, Args.of(queueKeyName(queue)), 0, way);
  }

  /** Checks the ACL rules, and records the access or its denial. @throws AccessDeniedException. */
  permit(queue: string | null, permission = this.permission): void {
    this.queue ??= queue;
    const isPermitted = this.may(queue, permission);
    if (queue !== null) this.record(queue, permission, isPermitted ? "direct" : "denied");
    if (isPermitted) return;
    const pattern = queue === null ? "" : `~${queueKeyName(queue)} `;
    const rules = `${pattern}+${queueCommandName(permission)}`;
    throw this.denial(permission, `without the ACL rules ${rules}`);
  }

  private denial(permission: QueueAction, reason: string): SqsError {
    const user = Buffer.from(this.caller.user()?.name ?? "", "latin1").toString();
    const text = `User ${user} is not authorized to perform sqs:${permission}`;
    return new SqsError("AccessDeniedException", `${text} ${reason}`);
  }

  /**
   * Checks the caller's ACL rules and the queue's Policy. Every action on an existing queue must
   * start with this. @throws AccessDeniedException.
   */
  async authorize(name: string): Promise<void> {
    const { permission } = this;
    this.permit(name);
    if (this.context.isSecure) return;
    const policy = await this.look((db) => {
      const { settings } = new Queue(db, name);
      return settings.includes('"Policy"') ? parseSettings(settings)?.attributes.Policy : undefined;
    }).catch((error) => {
      // It must be possible to delete a queue whose settings are corrupted.
      if (permission !== "DeleteQueue" || !isCorruption(error)) throw error;
    });
    if (policy && requiresTls(policy, name, permission)) throw this.denial(permission, withoutTls);
  }

  /** The name of the queue in a URL, if the caller may use it. @throws SqsError. */
  async queueAt(url: string | undefined): Promise<string> {
    const name = nameInUrl(url);
    await this.authorize(name);
    return name;
  }

  /** Identifies the queues of this call in the audit log. Never throws. */
  async subject(): Promise<AuditSubject> {
    const [id, destinationId] = await Promise.all(
      [this.queue, this.destination].map((name) => (name ? queueIdOf(this.parts, name) : "")),
    );
    return queueSubject(this.deletedId || id, destinationId);
  }

  urlOf(name: string): string {
    return `${this.context.origin}/${this.context.account}/${name}`;
  }

  arnOf(name: string): string {
    return `arn:aws:sqs:${this.context.region}:${this.context.account}:${name}`;
  }

  /** Reads a queue. @param read - See `readInternal`. @throws QueueDoesNotExist. */
  read<Found>(name: string, read: (settings: Settings, queue: Queue, db: Database) => Found) {
    return this.look((db) => {
      const queue = new Queue(db, name);
      return read(settingsOf(queue), queue, db);
    });
  }

  /**
   * Creates a queue, or changes its settings.
   * @param edit - Gets null if the queue does not exist, and returns null to change nothing. It
   *   runs again if another client has changed the settings meanwhile.
   */
  async put(name: string, edit: (old: Settings | null, db: Database) => Settings | null) {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const { from, next } = await this.look((db) => {
        const from = Buffer.from(new Queue(db, name).settings);
        return { from, next: edit(parseSettings(from), db) };
      });
      if (next === null) return;
      const { MessageRetentionPeriod, RedrivePolicy } = next.attributes;
      const to = Buffer.from(JSON.stringify(next));
      const { target } = redriveOf(RedrivePolicy);
      const fields = { from, to, retentionMs: 1000 * Number(MessageRetentionPeriod), target };
      try {
        return void (await this.write(configureQueue.spec, configureQueue.args(name, fields)));
      } catch (error) {
        if (!(error instanceof CommandError && error.message === rowsChanged)) throw error;
      }
    }
    throw new SqsError("ServiceUnavailable", "Other clients keep changing this queue. Try again.");
  }

  /** Like `put`, for an existing queue. @throws QueueDoesNotExist. */
  async edit(name: string, edit: (old: Settings, db: Database) => Settings): Promise<undefined> {
    await this.put(name, (old, db) => {
      if (old === null) throw noSuchQueue();
      return edit(old, db);
    });
  }
}
