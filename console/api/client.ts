/**
 * Clients for the admin port's services. Calls use the page's own path, which identifies the
 * session.
 * @module
 */
import type { DescService } from "@bufbuild/protobuf";
import { type CallOptions, type Client, createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-web";
import { AdminService } from "../../src/proto/strongroom/admin/v1/admin_pb.ts";

const transport = createConnectTransport({
  baseUrl: "/",
  useBinaryFormat: true,
  fetch: (url, init) => fetch(`${location.pathname}${String(url).slice(1)}`, init),
});

export const clientOf = <Service extends DescService>(service: Service): Client<Service> =>
  createClient(service, transport);

export const admin = clientOf(AdminService);

/**
 * Options that forward an `admin` call to a group of the cluster. Null means the node's own group.
 */
export const inGroup = (group: number | null, options: CallOptions = {}): CallOptions =>
  group === null ? options : { ...options, headers: { "strongroom-group": String(group) } };

/** Generates a new request id for a change. */
export function drawRequestId(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
