/**
 * The service of past.proto. Hazard: the backup contains the users and the keys of its time. Only
 * today's user and rules may decide what a caller gets, and they are checked again for each page,
 * because a replay can take long.
 * @module
 */
import { create } from "@bufbuild/protobuf";
import type { HandlerContext, ServiceImpl } from "@connectrpc/connect";
import { type Audit, type AuditDetail, codeOf } from "../../../audit/event.ts";
import type { Target } from "../../../backup/read/overview.ts";
import { StrongroomError } from "../../../base/errors.ts";
import type { PastPage, PastRequest } from "../../../node/restore/past-keys.ts";
import { RunCommandsRequestSchema } from "../../../proto/strongroom/admin/v1/data_pb.ts";
import type * as proto from "../../../proto/strongroom/admin/v1/past_pb.ts";
import { denialOf } from "../../../state/acl/refusal.ts";
import { Args } from "../../../state/commands/args.ts";
import type { CommandSpec } from "../../../state/commands/command.ts";
import { commandNamed } from "../../../state/commands/table.ts";
import { callerKey } from "../auditing.ts";
import type { AdminBackend } from "../backend.ts";
import type { Sessions } from "../console/sessions.ts";
import { actorOf, userOf } from "../data/actor.ts";
import { errorOf } from "../data/replies.ts";
import type { DataHandlers } from "../data/service.ts";
import { isOperator, principalKey, principalOf } from "../rights.ts";
import { Streams, withProgress } from "../streams.ts";
import { Restoring, type Run } from "./restoring.ts";
import { describeValue } from "./values.ts";

interface PastDeps {
  readonly backend: Pick<AdminBackend, "readPastKeys"> & {
    readonly engine: Pick<AdminBackend["engine"], "users" | "databaseCount">;
  };
  readonly data: Pick<DataHandlers, "runCommands">;
  readonly sessions: Pick<Sessions, "checkPassword">;
  readonly audit: Audit;
}

type Request = proto.GetPastKeyRequest | proto.RestorePastKeysRequest;

const keysMax = 1000;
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
function logIn({ sessions }: PastDeps, { login }: Request, context: HandlerContext): void {
  const who = principalOf(context);
  if (login === undefined || !isOperator(who)) return;
  const name = Buffer.from(login.user).toString("latin1");
  const user = sessions.checkPassword(name, Buffer.from(login.password), null);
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

  readonly run: Run = async (commands) => {
    const request = create(RunCommandsRequestSchema, {
      database: this.request.database,
      commands: commands.map((words) => ({
        words: words.map((word) => (typeof word === "string" ? Buffer.from(word) : word)),
      })),
      confirmed: true,
      stringBytesMax: 1,
    });
    return (await this.deps.data.runCommands(request, this.context)).replies;
  };

  /** The keys that the user may read, by the rules of this node's group. @throws DATA_FORBIDDEN. */
  readable(keys: readonly Buffer[]): Buffer[] {
    const user = userOf(this.deps.backend.engine.users, actorOf(this.context));
    if (user === null) throw forbidden("earlier values require logging in as an ACL user");
    const dump = commandNamed("dump") as CommandSpec;
    return keys.filter((key) => denialOf(user, dump, Args.of(key), this.request.database) === null);
  }

  /** Also asks the key's own group, whose rules may differ. @throws DATA_FORBIDDEN. */
  async requireReadable(key: Buffer): Promise<void> {
    if (this.readable([key]).length === 0) throw forbidden("the user may not run DUMP on this key");
    const error = errorOf((await this.run([["DUMP", key]]))[0]);
    if (error === null) return;
    const code = /^ERR \[(\w+)\]/.exec(error)?.[1];
    // These errors concern the current value, so the permission has been granted.
    if (code !== undefined && /^(REQUEST_TOO_|STRING_TOO_|READ_TIMED_OUT|STORE_)/.test(code))
      return;
    if (error.startsWith("NOPERM")) throw forbidden("the key's group does not allow DUMP on it");
    throw new StrongroomError(
      "DATA_UNAVAILABLE",
      `DUMP failed with ${code ?? error.split(" ")[0]}`,
    );
  }

  read(wanted: Pick<PastRequest, "keys" | "prefixes">, visit: (page: PastPage) => Promise<void>) {
    const { backend } = this.deps;
    const { database } = this.request;
    if (database >= backend.engine.databaseCount) throw invalid("there is no such database");
    const request = { ...wanted, database, target: targetOf(this.request) };
    const progress = (step: string, part: number): void => {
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
      logIn(this.deps, request, context);
      const result = await work();
      note({});
      return result;
    } catch (error) {
      note({ code: codeOf(error) });
      throw error;
    }
  }
}

async function getKey(call: PastCall, key: Buffer) {
  let value: Partial<ReturnType<typeof describeValue>> = { type: "none", complete: true };
  await call.requireReadable(key);
  await call.read({ keys: [key], prefixes: [] }, async (page) => {
    value = page.read((context) => describeValue(context, key));
    await page.confirm();
  });
  await call.requireReadable(key);
  return { value };
}

async function restoreKeys(call: PastCall, request: proto.RestorePastKeysRequest, to: Restoring) {
  const keys = request.keys.map((key) => Buffer.from(key));
  const prefixes = request.prefixes.map((prefix) => Buffer.from(prefix));
  const count = keys.length + prefixes.length;
  if (count === 0 || count > keysMax) throw invalid(`give 1 to ${keysMax} keys or prefixes`);
  const isRenamed = request.to !== undefined;
  if (isRenamed && (count > 1 || keys.length === 0)) throw invalid("a new name needs a single key");
  if (call.readable(keys).length < keys.length)
    throw forbidden("the user may not run DUMP on a key");
  await call.read({ keys, prefixes }, async (page) => {
    // The copy may be in another group, whose rules would then decide who reads the value.
    if (isRenamed) await call.requireReadable(keys[0]);
    await to.restore(page, call.readable(page.keys));
  });
  return to.counts;
}

export function pastHandlers(deps: PastDeps): ServiceImpl<typeof proto.PastService> {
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
