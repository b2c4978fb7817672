/**
 * Implements the methods of the session service. The audit log records each login and logout.
 * @module
 */
import type { HandlerContext, ServiceImpl } from "@connectrpc/connect";
import { type Audit, codeOf } from "../../../audit/event.ts";
import { StrongroomError } from "../../../base/errors.ts";
import type {
  LogInRequest,
  SessionService,
} from "../../../proto/strongroom/admin/v1/session_pb.ts";
import { callerKey } from "../auditing.ts";
import { wireError } from "../errors.ts";
import { hasRight, isOperator, principalOf } from "../rights.ts";
import { cookieHeader, type Visit, visitKey } from "./browser.ts";
import { type Session, type Sessions, sessionLimits } from "./sessions.ts";

const visitIn = ({ values }: HandlerContext): Visit => values.get(visitKey) as Visit;
/** The ACL stores names with one character per byte. */
const aclName = (text: string): string => Buffer.from(text).toString("latin1");

/** The session's path as the browser sees it. */
function publicPath({ path }: Session, context: HandlerContext): string {
  return `${visitIn(context).publicUrl?.pathname ?? "/"}${path.slice(1)}`;
}

/** @returns the public path of the session. */
async function logIn(sessions: Sessions, request: LogInRequest, context: HandlerContext) {
  const { session: present, isTls } = visitIn(context);
  const begin = (...owner: Parameters<Sessions["begin"]>): string => {
    const { session, cookie } = sessions.begin(...owner);
    if (present !== null) sessions.end(present);
    const path = publicPath(session, context);
    context.responseHeader.set("set-cookie", cookieHeader(path, cookie, isTls));
    return path;
  };
  if (request.token !== "") {
    sessions.useToken(request.token);
    return begin(true, null);
  }
  const { from = "" } = context.values.get(callerKey);
  const source = isOperator(principalOf(context)) ? null : `from ${from}`;
  const password = Buffer.from(request.password);
  const user = await sessions.checkPassword(aclName(request.user), password, source);
  if (present?.isOperator !== true) return begin(false, user);
  sessions.setUser(present, user);
  return publicPath(present, context);
}

export function loginHandlers(
  sessions: Sessions,
  audit: Audit,
): ServiceImpl<typeof SessionService> {
  return {
    createLoginToken: (_request, context) => {
      // Otherwise a session could extend itself indefinitely.
      if (principalOf(context).credential === "console")
        throw wireError(new StrongroomError("ADMIN_NOT_PERMITTED", "the admin token is required"));
      audit.note({ event: "admin", what: "CreateLoginToken", ...context.values.get(callerKey) });
      const publicUrl = visitIn(context).publicUrl?.href ?? "";
      return { token: sessions.createToken(), validMs: sessionLimits.tokenMsMax, publicUrl };
    },
    logIn: async (request, context) => {
      const { user: _former, ...caller } = context.values.get(callerKey);
      // An unknown name may be a mistyped password.
      const user = sessions.users?.get(aclName(request.user))?.name;
      const who = request.token === "" ? user !== undefined && { user } : { who: "console" };
      const event = { event: "login", what: "console", ...caller, ...who } as const;
      try {
        const path = await logIn(sessions, request, context);
        audit.note(event);
        return { path };
      } catch (error) {
        audit.note({ ...event, code: codeOf(error) });
        throw wireError(error);
      }
    },
    logOut: ({ onlyUser }, context) => {
      const { session, isTls } = visitIn(context);
      if (session === null) return {};
      audit.note({ event: "login", what: "logout", ...context.values.get(callerKey) });
      if (onlyUser && session.isOperator) sessions.setUser(session, null);
      else {
        sessions.end(session);
        const removal = cookieHeader(publicPath(session, context), "", isTls);
        context.responseHeader.set("set-cookie", removal);
      }
      return {};
    },
    getSession: (_request, context) => {
      const who = principalOf(context);
      const all = ["user", "status", "admin", "operator"] as const;
      return {
        user: Buffer.from(who.user?.name ?? "", "latin1").toString(),
        rights: all.filter((right) => hasRight(who, right)),
        defaultIsOpen: isOperator(who) && sessions.users?.isOpen === true,
      };
    },
  };
}
