/**
 * The client of audit.proto.
 * @module
 */
import { type Client, createClient } from "@connectrpc/connect";
import { AuditService } from "../../../proto/strongroom/admin/v1/audit_pb.ts";
import { errorFromWire } from "../errors.ts";
import type { AdminTarget } from "../find.ts";
import { transportTo } from "../transport.ts";

/** Its methods throw StrongroomError. */
export type AuditClient = Client<typeof AuditService>;

function fail(error: unknown): never {
  throw errorFromWire(error);
}

export function connectAudit(target: AdminTarget): AuditClient {
  const client = createClient(AuditService, transportTo(target));
  const calls = Object.entries(client).map(([name, call]) => [
    name,
    (request: never) => call(request).catch(fail),
  ]);
  return Object.fromEntries(calls);
}
