/**
 * Implements ChangeUser. Each group has its own users, so all leaders are asked first whether they
 * would accept the change, and each one checks it again as part of its write. Hazard: a form that
 * is saved over a newer state grants again what has just been revoked.
 * @module
 */
import { type AuditEvent, codeOf, placeOf } from "../../../audit/event.ts";
import { isStrongroomError, parseError, StrongroomError } from "../../../base/errors.ts";
import { retry } from "../../../base/retry.ts";
import { keepAliveTime } from "../../../platform/process/scheduler.ts";
import type { ChangeUserRequest } from "../../../proto/strongroom/admin/v1/data_pb.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import { isReset, type UserChange } from "../../../stored-settings/users.ts";
import { subjectOfChange } from "../../redis/audit.ts";
import { alarmIfRuleEnded } from "../../redis/commands/administration/acl/changes.ts";
import { rulesMax } from "../../redis/commands/administration/acl/setuser.ts";
import { awaitFollowers } from "../../redis/config/group.ts";
import type { RedisServer } from "../../redis/server/server.ts";
import { type Actor, mayRun, titleOf, userOf } from "./actor.ts";

/** Long enough for a failover. */
const leaderWait = { backoff: 200, deadlineMs: 8000 };

const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
const refused = (why: string) => new StrongroomError("USER_REFUSED", why);

/** @throws DATA_FORBIDDEN. */
function requirePermitted({ users, table }: RedisServer, actor: Actor, command: string): void {
  if (table.renames.nameOf("acl") !== "acl")
    throw new StrongroomError("DATA_FORBIDDEN", "ACL has been renamed or disabled");
  const lacking = ["acl|list", command].find((name) => !mayRun(userOf(users, actor), name));
  if (lacking !== undefined)
    throw new StrongroomError("DATA_FORBIDDEN", `the user may not run ${titleOf(lacking)}`);
}

/** The arguments of ACL SETUSER. @throws USER_REFUSED. */
function rulesOf({ users }: RedisServer, request: ChangeUserRequest): string[] {
  const rules = latin1(request.rules).split(" ").filter(Boolean);
  if (rules.length > rulesMax) throw refused(`give at most ${rulesMax} rules`);
  const hasKeys = users.accessKeys.counts.has(latin1(request.name));
  if (hasKeys && !request.revokeAccessKeys && rules.some(isReset))
    throw refused("`reset` and `resetpass` revoke the access keys, which you have chosen to keep");
  const password = latin1(request.password);
  return password === "" ? rules : [...rules, "resetpass", `>${password}`];
}

/** An error that concerns the request, unless the node has refused the write itself. */
function codedError(error: unknown): unknown {
  if (!(error instanceof CommandError)) return error;
  const text = Buffer.from(error.message, "latin1").toString();
  return parseError(text.replace(/^CLUSTERDOWN /, "")) ?? refused(text.replace(/^ERR /, ""));
}

/**
 * Runs on a group's leader.
 * @param isCheck - Only checks the caller's rights and the user's version.
 */
export async function changeOwnUser(
  server: RedisServer,
  { actor, isCheck = false }: { readonly actor: Actor; readonly isCheck?: boolean },
  request: ChangeUserRequest,
  note: (event: AuditEvent) => void,
): Promise<object> {
  const { users, cluster } = server;
  const what = request.delete ? "acl|deluser" : "acl|setuser";
  requirePermitted(server, actor, what);
  const name = latin1(request.name);
  const own = cluster?.view.groups?.own ?? 0;
  const version = request.expected.find(({ group }) => group === own)?.version ?? "";
  users.requireVersion(name, version);
  const rules = request.delete ? [] : rulesOf(server, request);
  // An edit does not create the user in a group that lacks it.
  if (isCheck || (version === "" && request.expected.length > 0)) return {};
  const terms = { version, revokesAccessKeys: request.revokeAccessKeys };
  const user = actor.user?.name ?? "";
  const event = { event: "command", what, user, ...placeOf(actor.address) } as const;
  let changes: UserChange[];
  try {
    changes = await (request.delete ? users.delete([name], terms) : users.set(name, rules, terms));
  } catch (error) {
    note({ ...event, code: codeOf(codedError(error)) });
    throw codedError(error);
  }
  for (const change of changes) note({ ...event, ...subjectOfChange(change) });
  alarmIfRuleEnded(server, changes);
  await awaitFollowers(server);
  return {};
}

/**
 * @param groups - This node's group must be last, because a change of one's own user may end the
 *   session.
 * @param atLeader - Runs `changeOwnUser` on the leader of a group.
 */
export async function changeInAllGroups(
  groups: readonly number[],
  atLeader: (group: number, isCheck: boolean) => Promise<unknown>,
): Promise<void> {
  const check = (group: number) =>
    retry(keepAliveTime, leaderWait, () => atLeader(group, true)).catch((error) => {
      if (groups.length === 1 || !isStrongroomError(error)) throw error;
      throw new StrongroomError(error.code, `group ${group}: ${error.detail}`);
    });
  await Promise.all(groups.map(check));
  for (const [nth, group] of groups.entries())
    await atLeader(group, false).catch((error) => {
      if (nth === 0 || !isStrongroomError(error)) throw error;
      const reached = `it has reached group ${groups.slice(0, nth).join(" and group ")}`;
      const detail = `${reached}; group ${group} reports ${error.message}`;
      throw new StrongroomError("USER_CHANGE_PARTIAL", detail);
    });
}
