/**
 * Implements RunCommands: checks the call, sends each command to the group that owns its keys, and
 * writes the audit log. Hazard: a write must not run twice, so a command is resent only if it
 * changes nothing, or if its reply says that it did not run.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { type AuditDetail, codeOf, failureIn } from "../../../audit/event.ts";
import { isStrongroomError, StrongroomError } from "../../../base/errors.ts";
import type { RunCommandsRequest } from "../../../proto/strongroom/admin/v1/data_pb.ts";
import type { RedisServer } from "../../redis/server/server.ts";
import { titleOf } from "./actor.ts";
import type { Share } from "./batch.ts";
import { expectationsOf, mayBeExpected } from "./expectations.ts";
import { errorOf, type Reply } from "./replies.ts";
import { changes, isDestructive, type Parsed, parseCommand, slotOfCommand } from "./rules.ts";

const commandsMax = 2000;
const callMsMax = 15_000;
/** No attempt starts after this time, so that the last attempt has time to find a leader. */
const retriesMsMax = 8000;
const retryMs = 200;

interface CommandRoutes {
  readonly server: RedisServer;
  /** Runs `runBatch` in a group. */
  run(group: number, request: RunCommandsRequest, share: Share): Promise<Reply[]>;
  /** Writes a line to the audit log. */
  note(detail: AuditDetail, failure: { readonly code?: string }): void;
}

function parseAll({ table }: RedisServer, request: RunCommandsRequest): Parsed[] {
  const { commands, atomic } = request;
  const invalid = (text: string) => new StrongroomError("ADMIN_REQUEST_INVALID", text);
  const reads = expectationsOf(request).map(({ command }) => command?.words ?? []);
  if (commands.length + request.alsoExpect.length > commandsMax)
    throw invalid(`at most ${commandsMax} commands`);
  if ([...reads, ...commands.map(({ words }) => words)].some((words) => words.length === 0))
    throw invalid("a command is empty");
  if (reads.some((words) => !atomic || !mayBeExpected(parseCommand(table, words))))
    throw invalid("expect requires atomic and a command that reads a key");
  return commands.map(({ words }) => parseCommand(table, words));
}

/** The group that owns the slot, as far as this node knows. */
function ownerOf({ engine, cluster }: RedisServer, slot: number): number {
  const { own = 0, all = [] } = cluster?.view.groups ?? {};
  if (engine.known !== null && engine.known.slots.table?.[slot] !== 0) return own;
  return all.find(({ group, slots }) => group !== own && slots[slot] === 1)?.group ?? own;
}

/** True if the reply says that the command did not run and can be retried. */
function isRedirected({ entry }: Parsed, reply: Reply): boolean {
  // A script can write, and then return any error.
  return entry?.spec?.group !== "scripting" && /^(MOVED|CLUSTERDOWN) /.test(errorOf(reply) ?? "");
}

class Call {
  readonly replies: Reply[] = [];
  private readonly routes: CommandRoutes;
  private readonly request: RunCommandsRequest;
  private readonly commands: readonly Parsed[];
  private readonly beginMs = performance.now();

  constructor(routes: CommandRoutes, request: RunCommandsRequest) {
    this.routes = routes;
    this.request = request;
    this.commands = parseAll(routes.server, request);
  }

  /** A command that is going to be denied needs no confirmation. @throws DATA_UNCONFIRMED. */
  async requireConfirmation(): Promise<void> {
    const { routes, request, commands } = this;
    const destructive = commands.find(({ entry }) => entry !== null && isDestructive(entry))?.entry;
    if (!destructive || request.confirmed || request.dryRun) return;
    if (commands.length === 1) {
      const [verdict] = await runCommands(routes, { ...request, dryRun: true });
      if (errorOf(verdict)?.startsWith("NOPERM")) return;
    }
    throw new StrongroomError("DATA_UNCONFIRMED", titleOf(destructive.name));
  }

  async run(): Promise<void> {
    const { server } = this.routes;
    const keyless = this.request.group ?? server.cluster?.view.groups?.own ?? 0;
    const own = this.commands.map(slotOfCommand);
    const slots = this.request.atomic ? own.fill(own.find((slot) => slot >= 0) ?? -1) : own;
    for (let open = [...slots.keys()]; open.length > 0;) {
      const parts = Map.groupBy(open, (n) => (slots[n] < 0 ? keyless : ownerOf(server, slots[n])));
      const sent = [...parts].map(([group, part]) => this.attempt(group, part, parts.size));
      await Promise.allSettled(sent);
      open = (await Promise.all(sent)).flat();
      if (open.length > 0) await delay(retryMs);
    }
  }

  /** @param part - Command positions. @returns the positions that need another attempt. */
  private async attempt(group: number, part: number[], groups: number): Promise<number[]> {
    const { request, routes } = this;
    const elapsedMs = () => performance.now() - this.beginMs;
    const commands = part.map((n) => request.commands[n]);
    let replies: Reply[];
    try {
      const share = { groups, msMax: callMsMax - elapsedMs() };
      replies = await routes.run(group, { ...request, commands }, share);
    } catch (error) {
      const isLost = isStrongroomError(error, "DATA_OUTCOME_UNKNOWN");
      const writes = part.some((n) => changes(this.commands[n].entry));
      const mayRepeat = isLost ? !writes : error instanceof StrongroomError && error.retryable;
      if (mayRepeat && elapsedMs() < retriesMsMax) return part;
      this.audit(group, part, () => ({ code: codeOf(error) }));
      throw isLost && !writes ? new StrongroomError("DATA_UNAVAILABLE", `group ${group}`) : error;
    }
    for (const [at, n] of part.entries()) this.replies[n] = replies[at];
    const hasTime = elapsedMs() < retriesMsMax;
    const waits = (n: number) => hasTime && isRedirected(this.commands[n], this.replies[n]);
    const again = request.atomic && !part.every(waits) ? [] : part.filter(waits);
    const ended = part.filter((n) => !again.includes(n));
    this.audit(group, ended, (n) => failureIn(errorOf(this.replies[n])));
    return again;
  }

  /** Writes one line for all changes with the same name and result. */
  private audit(group: number, part: number[], failureOf: (n: number) => { code?: string }): void {
    if (this.request.dryRun) return;
    const changing = part.filter((n) => changes(this.commands[n].entry));
    const nameOf = (n: number) => this.commands[n].entry?.name ?? "";
    const { database: db } = this.request;
    for (const same of Map.groupBy(changing, (n) => `${nameOf(n)} ${failureOf(n).code}`).values()) {
      const detail = { command: nameOf(same[0]), calls: same.length, db, group };
      this.routes.note(detail, failureOf(same[0]));
    }
  }
}

/**
 * @returns one reply for each command.
 * @throws ADMIN_REQUEST_INVALID, DATA_UNCONFIRMED, DATA_UNAVAILABLE, and the errors of `runBatch`.
 */
export async function runCommands(
  routes: CommandRoutes,
  request: RunCommandsRequest,
): Promise<Reply[]> {
  const call = new Call(routes, request);
  await call.requireConfirmation();
  await call.run();
  return call.replies;
}
