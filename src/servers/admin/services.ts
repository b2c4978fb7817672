/**
 * The admin port's services, and the right that each of their methods requires.
 * @module
 */
import type { DescMethod } from "@bufbuild/protobuf";
import type { ConnectRouter } from "@connectrpc/connect";
import type { Audit } from "../../audit/event.ts";
import { AdminService } from "../../proto/strongroom/admin/v1/admin_pb.ts";
import { AuditService } from "../../proto/strongroom/admin/v1/audit_pb.ts";
import { DataService } from "../../proto/strongroom/admin/v1/data_pb.ts";
import { PastService } from "../../proto/strongroom/admin/v1/past_pb.ts";
import { SessionService } from "../../proto/strongroom/admin/v1/session_pb.ts";
import { auditHandlers } from "./audit/service.ts";
import { loginHandlers } from "./console/login.ts";
import type { Sessions } from "./console/sessions.ts";
import { bodyLimits } from "./data/body.ts";
import { dataHandlers } from "./data/service.ts";
import { adminHandlers, type HandlerDeps } from "./handlers/handlers.ts";
import { pastHandlers } from "./past/service.ts";
import { type Right, rightsOf } from "./rights.ts";

export const methodRights: ReadonlyMap<DescMethod, Right> = new Map([
  ...rightsOf(AdminService, {
    // The read token permits these methods, which change nothing.
    getStatus: "monitor",
    getHealth: "monitor",
    getLoad: "monitor",
    getKeyHistory: "monitor",
    watchRewrite: "monitor",
    getErasures: "monitor",
    getErasureStatement: "monitor",
    getCertificate: "monitor",
    getProof: "inspect",
    verify: "inspect",
    // The read token permits none of these methods.
    listBackup: "status",
    sampleSlots: "status",
    getCluster: "status",
    getSlots: "status",
    examineGroup: "admin",
    verifyBackup: "admin",
    failover: "admin",
    checkpoint: "admin",
    acknowledgeAlarm: "admin",
    measureSlots: "admin",
    moveSlots: "admin",
    // The user's rules determine access to each queue.
    listQueues: "login",
    peekMessages: "login",
    createQueue: "login",
    sendMessage: "login",
    purgeQueue: "login",
    redriveQueue: "login",
  }),
  // The handlers also check the user's rules.
  ...rightsOf(DataService, {
    runCommands: "user",
    watch: "user",
    changeUser: "user",
    createKeyLink: "user",
    openKeyLink: "user",
    getDataInfo: "login",
    listClients: "login",
    endClient: "login",
    getSlowLog: "login",
    getAuditLog: "login",
    listUsers: "login",
  }),
  // The handlers also require an ACL user, and check its rules.
  ...rightsOf(PastService, { getPastKey: "status", restorePastKeys: "status" }),
  ...rightsOf(AuditService, {}),
  ...rightsOf(SessionService, { logIn: "anyone", logOut: "anyone", getSession: "anyone" }),
]);

/** @param deps - Null while the node is starting, when no handler is called. */
export function addServices(
  router: ConnectRouter,
  deps: HandlerDeps | null,
  sessions: Sessions,
  audit: Audit,
): void {
  router.service(AdminService, deps === null ? {} : adminHandlers(deps));
  const data = deps?.data ? dataHandlers(deps.data, deps.backend.cluster, audit) : null;
  router.service(DataService, data ?? {}, { readMaxBytes: bodyLimits.bytesMax });
  const past = deps && data && pastHandlers({ backend: deps.backend, data, sessions, audit });
  router.service(PastService, past ?? {});
  router.service(AuditService, deps?.data ? auditHandlers(deps.backend, deps.data, audit) : {});
  router.service(SessionService, loginHandlers(sessions, audit));
}
