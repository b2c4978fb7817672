/**
 * A client for the service of past.proto.
 * @module
 */
import { createClient } from "@connectrpc/connect";
import { PastService } from "../../../proto/strongroom/admin/v1/past_pb.ts";
import { streamErrors } from "../client.ts";
import type { AdminTarget } from "../find.ts";
import { transportTo } from "../transport.ts";

/** Its streams throw the StrongroomError that the node threw. */
export function connectPast(target: AdminTarget, signal: AbortSignal) {
  const raw = createClient(PastService, transportTo(target));
  const options = { timeoutMs: 0, signal };
  return {
    get: (request: Parameters<typeof raw.getPastKey>[0]) =>
      streamErrors(raw.getPastKey(request, options)),
    restore: (request: Parameters<typeof raw.restorePastKeys>[0]) =>
      streamErrors(raw.restorePastKeys(request, options)),
  };
}
