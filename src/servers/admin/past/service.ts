/**
 * The service of past.proto. Hazard: the backup contains the users and the keys of its time. Only
 * today's user and rules may decide what a caller gets, and they are checked again for each page,
 * because a replay can take long.
 * @module
 */
import { create } from "@bufbuild/protobuf";
import { ConnectError, type HandlerContext, type ServiceImpl } from "@connectrpc/connect";
import { type Audit, type AuditDetail, codeOf } from "../../../audit/event.ts";
import type { Target } from "../../../backup/read/overview.ts";
import { StrongroomError } from "../../../base/errors.ts";
import type { PastPage, PastRequest } from "../../../node/restore/past-keys.ts";
import { systemClock } from "../../../platform/process/clock.ts";
import {
  type RunCommandsRequest,
  RunCommandsRequestSchema,
} from "../../../proto/strongroom/admin/v1/data_pb.ts";
import type * as proto from "../../../proto/strongroom/admin/v1/past_pb.ts";
import { CommandAccess } from "../../../state/acl/access.ts";
import { Args } from "../../../state/commands/args.ts";
import { AccessAudit, type Way } from "../../access-audit.ts";
import { callerKey } from "../auditing.ts";
import type { AdminBackend } from "../backend.ts";
import type { Sessions } from "../console/sessions.ts";
import { actorOf, mayRun, titleOf, userOf } from "../data/actor.ts";
import { errorOf } from "../data/replies.ts";
import type { DataHandlers } from "../data/service.ts";
import { errorFromWire } from "../errors.ts";
import { isOperator, principalKey, principalOf } from "../rights.ts";
import { Streams, withProgress } from "../streams.ts";
import { Restoring, type Run } from "./restoring.ts";
import { describeValue } from "./values.ts";

interface PastDeps {
  readonly backend: Pick<AdminBackend, "readPastKeys"> & {
    readonly engine: Pick<AdminBackend["engine"], "users" | "known">;
  };
  readonly data: Pick<DataHandlers, "runCommands">;
  readonly sessions: Pick<Sessions, "checkPassword">;
  readonly audit: Audit;
  readonly access: AccessAudit;
}

type Request = proto.GetPastKeyRequest | proto.RestorePastKeysRequest;
type RunOptions = Partial<Pick<RunCommandsRequest, "dryRun" | "atomic" | "expect" | "alsoExpect">>;

const keysMax = 1000;
const dumpAccess = new CommandAccess("dump", false, { keys: { first: 1, last: 1, step: 1 } });
const invalid = (why: string) => new StrongroomError("ADMIN_REQUEST_INVALID", why);
const forbidden = (why: string) => new StrongroomError("DATA_FORBIDDEN", why);

function targetOf({ moment }: Request): Target {
  const timeMs = Number(moment?.timeMs ?? 0);
  const index = Number(moment?.beforeIndex ?? 0);
  if (timeMs > 0 === index > 0 || !Number.isSafeInteger(timeMs + index))
    throw invalid("give either a time or an index");
  return index > 0 ? { by: "index", value: index - 1 } : { by: "timeMs", value: timeMs };
}

/** Makes an operator act as the user of the request's login. @throws CONSOLE_LOGIN_*. */
async function logIn({ sessions }: PastDeps, { login }: Request, context: HandlerContext) {
  const who = principalOf(context);
  if (login === undefined || !isOperator(who)) return;
  const name = Buffer.from(login.user).toString("latin1");
  const user = await sessions.checkPassword(name, Buffer.from(login.password), null);
  context.values.set(principalKey, { ...who, user });
  context.values.set(callerKey, { ...context.values.get(callerKey), user: user.name });
}

class PastCall {
  progress = { step: "reading the backup", part: 0 };
  private readonly deps: PastDeps;
  private readonly request: Request;
  private readonly context: HandlerContext;

  constructor(deps: PastDeps, request: Request, context: HandlerContext) {
    this.deps = deps;
    this.request = request;
    this.context = context;
  }

  readonly run: Run = (commands) => {
    const [expect, ...alsoExpect] = "expect" in this.request ? this.request.expect : [];
    return this.send(commands, expect === undefined ? {} : { atomic: true, expect, alsoExpect });
  };

  private async send(commands: Parameters<Run>[0], options: RunOptions) {
    const request = create(RunCommandsRequestSchema, {
      database: this.request.database,
      commands: commands.map((words) => ({
        words: words.map((word) => (typeof word === "string" ? Buffer.from(word) : word)),
      })),
      confirmed: true,
      stringBytesMax: 1,
      ...options,
    });
    return (await this.deps.data.runCommands(request, this.context)).replies;
  }

  /** @throws DATA_FORBIDDEN unless the user may still run the commands that the call needs. */
  private requireCommands(): void {
    const { request } = this;
    const user = userOf(this.deps.backend.engine.users, actorOf(this.context));
    if (user === null) throw forbidden("earlier values require logging in as an ACL user");
    const writing = "dryRun" in request ? [request.dryRun ? "exists" : "restore"] : [];
    const needed = ["dump", ...writing, ...(request.database === 0 ? [] : ["select"])];
    const denied = needed.find((name) => !mayRun(user, name));
    if (denied !== undefined) throw forbidden(`the user may not run ${titleOf(denied)}`);
  }

  /** The keys that the user may read, by the rules of their groups. @throws DATA_FORBIDDEN. */
  async readable(keys: readonly Buffer[]): Promise<Buffer[]> {
    this.requireCommands();
    const dumps = keys.map((key) => ["DUMP", key]);
    const errors = (await this.send(dumps, { dryRun: true })).map(errorOf);
    if (errors.some((error) => error?.startsWith("NOPERM") === false))
      throw new StrongroomError("DATA_UNAVAILABLE", "no group serves the slot of a key");
    for (const [n, key] of keys.entries()) if (errors[n] !== null) this.noteAccess(key, "denied");
    return keys.filter((_, n) => errors[n] === null);
  }

  /** Records that an earlier value is read, like a DUMP of the present one. */
  noteAccess(key: Buffer, way: Way = "direct"): void {
    const { context, deps, request } = this;
    const userName = principalOf(context).user?.name ?? "";
    const remoteHost = context.values.get(callerKey).from ?? "";
    const command = { name: context.method.name, access: dumpAccess, spec: null };
    deps.access.called({ userName, remoteHost }, command, Args.from([key]), request.database, way);
  }

  /** @throws DATA_FORBIDDEN. */
  async requireReadable(keys: readonly Buffer[]): Promise<void> {
    if ((await this.readable(keys)).length === keys.length) return;
    throw forbidden(`the user may not run DUMP on ${keys.length === 1 ? "this" : "every"} key`);
  }

  read(wanted: Pick<PastRequest, "keys" | "prefixes">, visit: (page: PastPage) => Promise<void>) {
    const { backend } = this.deps;
    const { database } = this.request;
    const { known } = backend.engine;
    if (known === null) throw new StrongroomError("CLUSTER_NOT_JOINED");
    if (database >= known.databaseCount) throw invalid("there is no such database");
    const request = { ...wanted, database, target: targetOf(this.request) };
    const progress = (step: string, part: number): void => {
      // Disabling a user is the operator's way to end a replay that disturbs the node.
      this.requireCommands();
      this.progress = { step, part };
    };
    return backend.readPastKeys(request, { signal: this.context.signal, progress }, visit);
  }

  /** Records the call in the audit log. @param detail - Is called after the work. */
  async audited<T>(work: () => Promise<T>, detail: () => AuditDetail): Promise<T> {
    const { context, request } = this;
    const note = (failure: { readonly code?: string }): void => {
      const { timeMs = 0n, beforeIndex = 0n } = request.moment ?? {};
      const moment = beforeIndex > 0n ? { before: Number(beforeIndex) } : { at: Number(timeMs) };
      const event = { event: "admin", what: context.method.name, ...failure } as const;
      const all = { db: request.database, ...moment, ...detail() };
      this.deps.audit.note({ ...event, ...context.values.get(callerKey), detail: all });
    };
    try {
      await logIn(this.deps, request, context);
      const result = await work();
      note({});
      return result;
    } catch (error) {
      note({ code: codeOf(error instanceof ConnectError ? errorFromWire(error) : error) });
      throw error;
    }
  }
}

async function getKey(call: PastCall, key: Buffer) {
  let value: Partial<ReturnType<typeof describeValue>> = { type: "none", complete: true };
  await call.requireReadable([key]);
  call.noteAccess(key);
  await call.read({ keys: [key], prefixes: [] }, async (page) => {
    value = page.read((context) => describeValue(context, key));
    await page.confirm();
  });
  await call.requireReadable([key]);
  return { value };
}

async function restoreKeys(call: PastCall, request: proto.RestorePastKeysRequest, to: Restoring) {
  const keys = request.keys.map((key) => Buffer.from(key));
  const prefixes = request.prefixes.map((prefix) => Buffer.from(prefix));
  const count = keys.length + prefixes.length;
  if (count === 0 || count > keysMax) throw invalid(`give 1 to ${keysMax} keys or prefixes`);
  const isRenamed = request.to !== undefined;
  if (isRenamed && (count > 1 || keys.length === 0)) throw invalid("a new name needs a single key");
  if (!isRenamed && request.expect.length > 0) throw invalid("expect requires a new name");
  await call.requireReadable(keys);
  let unmatched = [...prefixes.keys()];
  await call.read({ keys, prefixes }, async (page) => {
    const readable = await call.readable(page.keys);
    const isFound = (prefix: Buffer): boolean =>
      readable.some((key) => key.subarray(0, prefix.length).equals(prefix));
    unmatched = unmatched.filter((at) => !isFound(prefixes[at]));
    for (const key of readable) call.noteAccess(key);
    await to.restore(page, readable);
  });
  return { ...to.counts, missing: BigInt(to.unseen.size), unmatchedPrefixes: unmatched };
}

export function pastHandlers(
  given: Omit<PastDeps, "access">,
): ServiceImpl<typeof proto.PastService> {
  const access = new AccessAudit(given.audit, given.backend.engine.users, systemClock);
  const deps = { ...given, access };
  const streams = new Streams();
  return {
    getPastKey: (request, context) =>
      streams.run("replay", context.signal, () => {
        const call = new PastCall(deps, request, context);
        const work = call.audited(
          () => getKey(call, Buffer.from(request.key)),
          () => ({}),
        );
        return withProgress(work, () => ({ progress: call.progress }));
      }),
    restorePastKeys: (request, context) =>
      streams.run("replay", context.signal, () => {
        const call = new PastCall(deps, request, context);
        const restoring = new Restoring(request, call.run);
        const { counts } = restoring;
        const detail = () => ({ restored: Number(counts.restored), dryRun: request.dryRun });
        const work = call.audited(() => restoreKeys(call, request, restoring), detail);
        return withProgress(work, () => ({ ...counts, progress: call.progress }));
      }),
  };
}
