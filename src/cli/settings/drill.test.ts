// Goal: a drill keeps the real settings, except those through which it could disturb production.
import { expect, test } from "vitest";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { settingNames } from "../../settings/table.ts";
import { resolveSettings } from "../../setup/resolve.ts";
import { drillStandbySettings, prepareDrillNode } from "./drill.ts";

const places = { "data-dir": "/site/data", "state-dir": "/keys/state", backup: "/mnt/backup" };
const settingsWith = (flags: Record<string, string>) =>
  resolveSettings({ flags: { ...places, ...flags }, environment: {} }).settings;

function promotedDisk(): MemoryDisk {
  const disk = new MemoryDisk();
  disk.makeDirectory("/drill/data/encryption");
  disk.replaceFile("/drill/data/encryption/keys.json", Buffer.from("{}"));
  return disk;
}

test.each([
  ["/site", "data-dir"],
  ["/site/data", "data-dir"],
  ["/site/data/drill", "data-dir"],
  ["/keys", "state-dir"],
  ["/mnt", "backup"],
  ["/mnt/backup/drill", "backup"],
  ["", "empty"],
])("drill: the directory '%s' is refused (%s)", (folder, reason) => {
  expect(() => drillStandbySettings(new MemoryDisk(), settingsWith({}), folder)).toThrow(reason);
});

test("drill: its standby reads the real backup, in a directory beside the real one", () => {
  expect(drillStandbySettings(new MemoryDisk(), settingsWith({}), "/site/data-2")).toMatchObject({
    "data-dir": "/site/data-2/data",
    "state-dir": "/site/data-2/state",
    backup: "/mnt/backup",
    "health-port": 0,
  });
});

test("drill: its node has none of the real ports, addresses and destinations", () => {
  // A single node does not listen for peers.
  const ports = settingNames.filter((name) => /(^|-)port$/.test(name) && name !== "peer-port");
  const real = settingsWith({
    ...Object.fromEntries(ports.map((name, n) => [name, `${6000 + n}`])),
    backup: "s3://bucket/path",
    unixsocket: "/run/socket",
    announce: "db.example:6000",
    "sqs-url": "https://db.example",
    "admin-url": "https://db.example",
    etcd: "https://db.example:2379",
    "directory-etcd": "https://db.example:2379",
    "etcd-dir": "/site/etcd",
    requirepass: "kept",
  });
  const drill = prepareDrillNode(promotedDisk(), real, "/drill");
  for (const name of ports)
    expect(drill[name], name).toBe(
      name.startsWith("announce") ? undefined : Number(real[name]) + 1000,
    );
  expect(JSON.stringify(drill)).not.toMatch(/db\.example|s3:|\/run|\/site|\/keys/);
  expect(drill).toMatchObject({ backup: "/drill/backup", requirepass: "kept" });
});

test.each([{ "tls-port": "7380" }, { port: "65000" }])(
  "drill: a port that is a real one or too high is refused (%o)",
  (flags) => {
    const settings = settingsWith(flags);
    expect(() => prepareDrillNode(promotedDisk(), settings, "/drill")).toThrow("another --port");
  },
);

test("drill: its node does not start with a new database, or without the real ACL file", () => {
  const settings = settingsWith({ aclfile: "/etc/missing.acl" });
  expect(() => prepareDrillNode(promotedDisk(), settings, "/other")).toThrow("no promoted standby");
  expect(() => prepareDrillNode(promotedDisk(), settings, "/drill")).toThrow("ACL_FILE_UNUSABLE");
});
