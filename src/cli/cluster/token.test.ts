// Goal: a join token fixes the group, but the configuration decides where etcd is.
import { expect, test } from "vitest";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { joinToken } from "../../servers/admin/join-token.ts";
import type { CliContext } from "../context.ts";
import { joinSettingsOf } from "./token.ts";

const clusterId = "ab".repeat(16);
const token = joinToken({
  clusterId,
  group: "1",
  peerKeyMin: "7",
  etcdRoot: "/old",
  etcd: ["http://old:1"],
  directoryEtcd: ["http://old:2"],
});

function settingsWith(environment: Record<string, string>) {
  const context = { disk: new MemoryDisk(), home: "/home", environment } as unknown as CliContext;
  return joinSettingsOf(context, token, { dataDir: "/data" });
}

test("join token: it supplies only the addresses that are not configured", () => {
  expect(settingsWith({ STRONGROOM_ETCD: "http://new:1" })).toMatchObject({
    etcd: ["http://new:1"],
    "directory-etcd": ["http://old:2"],
    "etcd-root": "/old",
  });
  const moved = { STRONGROOM_DIRECTORY_ETCD: "http://new:2", STRONGROOM_ETCD_ROOT: "/new" };
  expect(settingsWith(moved)).toMatchObject({
    etcd: ["http://old:1"],
    "directory-etcd": ["http://new:2"],
    "etcd-root": "/new",
  });
});

test("join token: its ids and the stricter limit for the peer key apply", () => {
  expect(settingsWith({ STRONGROOM_GROUP: "0", STRONGROOM_PEER_KEY_MIN: "3" })).toMatchObject({
    group: 1,
    "cluster-id": clusterId,
    "peer-key-min": 7,
  });
  expect(settingsWith({ STRONGROOM_PEER_KEY_MIN: "9" })["peer-key-min"]).toBe(9);
});
