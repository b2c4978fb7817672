/**
 * Records requests on the admin port in the audit log: changes, failures, and requests without
 * valid credentials. Text fields may contain credentials, so only numbers, booleans and key
 * purposes are recorded, and the subject of a call once it is known to be valid.
 * @module
 */
import {
  ConnectError,
  createContextKey,
  type HandlerContext,
  type Interceptor,
} from "@connectrpc/connect";
import {
  type Audit,
  type AuditDetail,
  type AuditEvent,
  type AuditSubject,
  codeOf,
} from "../../audit/event.ts";
import type { ErrorCode } from "../../base/errors.ts";
import { verifiedCertificate } from "../../platform/net/tls-policy.ts";
import { RefusalSchema } from "../../proto/strongroom/admin/v1/admin_pb.ts";
import { SessionService } from "../../proto/strongroom/admin/v1/session_pb.ts";
import { userSubject } from "../redis/audit.ts";
import { groupHeader } from "./find.ts";
import type { AdminRequest } from "./http-server.ts";
import { forwardedFor } from "./public-url.ts";
import type { Principal } from "./rights.ts";

type Caller = Pick<AuditEvent, "who" | "user" | "from" | "port">;

export const callerKey = createContextKey<Caller>({});

const subjectKey = createContextKey<AuditSubject>({});

/** Specifies a subject that appears in neither the request nor the response. */
export function auditAbout(context: HandlerContext | undefined, subject: AuditSubject): void {
  context?.values.set(subjectKey, subject);
}

const subjectMax = 200;

/**
 * @param hasProxy - True to include the client address that a proxy reports. A direct client can
 *   forge that address, so the address of the connection is always kept.
 */
export function callerOf(
  { socket, headers }: AdminRequest,
  { credential, user }: Principal,
  hasProxy: boolean,
): Caller {
  const { remoteAddress = "", remotePort = 0 } = socket;
  const client = hasProxy ? forwardedFor(headers) : null;
  const address = client === null ? remoteAddress : `${client} via ${remoteAddress}`;
  const from = { from: address, port: remotePort, ...(user && { user: user.name }) };
  if (credential === null) return from;
  if (credential !== "certificate") return { who: credential, ...from };
  const { subject } = verifiedCertificate(socket) ?? { subject: "" };
  return { who: `certificate ${subject.replaceAll("\n", ", ").slice(0, subjectMax)}`, ...from };
}

/**
 * Records a request that was refused before its body was read.
 * @param what - The service method or page path, or null if there is neither.
 */
export function noteRefusal(
  audit: Audit,
  caller: Caller,
  what: string | null,
  code: ErrorCode,
): void {
  audit.note({ event: "admin", what: what ?? "unknown", code, ...caller });
}

function detailOf(request: object): { readonly detail?: AuditDetail } {
  const fields = Object.entries(request).flatMap(([name, value]) => {
    if (typeof value === "bigint") return [[name, Number(value)]];
    if (typeof value === "number" || typeof value === "boolean") return [[name, value]];
    return name === "purpose" && (value === "storage" || value === "log") ? [[name, value]] : [];
  });
  return fields.length === 0 ? {} : { detail: Object.fromEntries(fields) };
}

type Fields = Readonly<Record<string, string>>;

/** The subjects of successful calls, by method. Their success proves that the ids are genuine. */
const subjects: Readonly<Record<string, (request: Fields, response: Fields) => AuditSubject>> = {
  RotateKey: (_, { keyId }) => ({ subject: `key ${keyId}` }),
  AddKek: (_, { kekId }) => ({ subject: `KEK ${kekId}` }),
  RemoveKek: ({ kekId }) => ({ subject: `KEK ${kekId}` }),
  ReplaceKek: (old, { kekId }) => ({ subject: `KEK ${old.kekId}`, detail: { replacement: kekId } }),
  LeaveCluster: ({ nodeId }) => (nodeId === "" ? {} : { subject: `node ${nodeId}` }),
  Failover: (_, { leader }) => ({ subject: `node ${leader}` }),
  MoveSlots: ({ slots }) => ({ subject: `slots ${slots.slice(0, subjectMax)}` }),
  CreateAccessKey: ({ user }, { key }) => ({
    subject: userSubject(Buffer.from(user).toString("latin1")),
    detail: { accessKey: (key as unknown as Fields).id },
  }),
  DeleteAccessKey: ({ id }) => ({ subject: `access key ${id}` }),
};

type Changed = { readonly applied?: { readonly requestId: string } };

/** Records each change with its result, and read-only calls that fail. */
export function auditInterceptor(audit: Audit): Interceptor {
  return (next) => async (request) => {
    // A login writes its own record.
    if (request.method === SessionService.method.logIn) return next(request);
    const caller = request.contextValues.get(callerKey);
    const group = request.header.get(groupHeader);
    const named = { ...request.message, group: group === null ? null : Number(group) };
    const detail = request.stream ? {} : detailOf(named);
    const event = (response?: object): AuditEvent => {
      const known = response && subjects[request.method.name];
      const about =
        known?.(request.message as object as Fields, response as Fields) ??
        request.contextValues.get(subjectKey);
      const both = about.detail && { detail: { ...detail.detail, ...about.detail } };
      return { event: "admin", what: request.method.name, ...caller, ...detail, ...about, ...both };
    };
    try {
      const response = await next(request);
      const { applied } = (response.stream ? {} : response.message) as Changed;
      if (applied !== undefined)
        audit.note({ ...event(response.message), request: applied.requestId });
      return response;
    } catch (error) {
      audit.note({ ...event(), ...failureOf(error) });
      throw error;
    }
  };
}

function failureOf(error: unknown): Pick<AuditEvent, "code" | "request"> {
  const [refusal] = ConnectError.from(error).findDetails(RefusalSchema);
  const request = refusal?.requestId ?? "";
  return { code: refusal?.code ?? codeOf(error), ...(request === "" ? {} : { request }) };
}
