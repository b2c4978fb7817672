// Goal: a node never ignores that etcd refuses its requests.
import { expect, test, vi } from "vitest";
import { GrpcError, grpcStatus } from "../../../../platform/net/grpc.ts";
import { ModelEtcd } from "../testing/model.ts";
import { AccessCheck } from "./access-check.ts";
import { transactWithRetries } from "./retry.ts";

const denied = new GrpcError(grpcStatus.permissionDenied, "permission denied");

test("access: a revoked permission is reported until it is granted again", async () => {
  const etcd = new ModelEtcd();
  const other = vi.spyOn(etcd, "other").mockReturnValue(Buffer.alloc(0));
  const check = new AccessCheck("etcd", etcd.servers, etcd.time.clock);
  await check.run();
  other.mockImplementation(() => {
    throw denied;
  });
  check.servers.refused?.("/compact", denied);
  await expect(check.run()).rejects.toThrow("LOG_MAINTENANCE_DENIED");
  other.mockReturnValue(Buffer.alloc(0));
  await check.run();
  check.servers.refused?.("/put", new GrpcError(grpcStatus.unavailable, "request is too large"));
  await expect(check.run()).rejects.toThrow("LOG_ETCD_LIMIT");
});

test("access: a login that etcd does not check is reported", async () => {
  const etcd = new ModelEtcd();
  etcd.other = () => {
    throw new GrpcError(grpcStatus.permissionDenied, "authentication is not enabled");
  };
  await expect(new AccessCheck("etcd", etcd.servers, etcd.time.clock).run()).rejects.toThrow(
    "LOG_LOGIN_UNUSED",
  );
});

test("access: a denied transaction is not taken for an outage", async () => {
  const etcd = new ModelEtcd();
  etcd.before = vi.fn(() => {
    throw denied;
  });
  const sent = transactWithRetries(etcd.ports.channel, etcd.ports, { success: [] });
  expect(await etcd.outcomeOf(sent)).toBe("LOG_ACCESS_DENIED");
  expect(etcd.before).toHaveBeenCalledOnce();
});
