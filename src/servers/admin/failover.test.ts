import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { AdminService } from "../../proto/strongroom/admin/v1/admin_pb.ts";
import type { ClusterMembership } from "../../replica/api/peer-api.ts";
import { failOver } from "./failover.ts";
import type { OtherGroups } from "./groups.ts";

test("failover: a chosen node that was just elected replies once it accepts writes", async () => {
  const self = { nodeId: "a", incarnation: "1", alive: true };
  const roles = ["follower", "follower", "leader"];
  const statusOf = async () => ({ state: "serving", cluster: { role: roles.shift() } });
  const cluster = { self, leader: self, leads: true, members: [self], statusOf };
  const request = create(AdminService.method.failover.input, { nodeId: "a" });
  const leader = await failOver(
    cluster as unknown as ClusterMembership,
    {} as OtherGroups,
    request,
  );
  expect([leader, roles]).toEqual(["a", []]);
});
