// Goal: a salvaged copy is durable before it gets its name, and so is the name when the command
// ends, because a recovery then deletes the older copies.
// @module-tag salvage
// @module-tag strace
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcdProgram } from "../../scripts/cluster/etcd.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { Process } from "../support/server.ts";

test("salvage: the copy is synced before its rename, and its parent afterwards", async () => {
  const etcd = await EtcdCluster.start();
  await etcd.stop();
  const strace = ["strace", "--follow-forks", "--decode-fds=path", "--trace=sync,fsync,/^rename"];
  const salvage = [etcdProgram, "salvage", etcd.members.dataDir(0), join(etcd.folder, "copy")];
  const { status, output } = await new Process([...strace, ...salvage]).ended;
  expect(status, output).toBe(0);
  expect(output).toMatch(/\bsync\(.*rename.*\/copy".*fsync\(\d+<\S*\/strongroom-\w+>/s);
});
