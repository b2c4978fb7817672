// Goal: after the loss of two machines, the steps of docs/operations/recovery.md keep every write
// that the surviving etcd member has stored, even if it never learned of the commit.
// @module-tag salvage
// @module-tag openssl

import { join } from "node:path";
import { expect, test } from "vitest";
import { etcdProgram } from "../../scripts/cluster/etcd.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { createCertificates, requireLogin } from "../support/etcd-access.ts";
import { untilReady } from "../support/program.ts";
import {
  type Ended,
  freePort,
  Process,
  runProgram,
  Server,
  temporaryFolder,
} from "../support/server.ts";

async function succeeds(command: Promise<Ended>): Promise<void> {
  const { status, output } = await command;
  expect(status, output).toBe(0);
}

async function recover(server: Server): Promise<void> {
  await server.spawn();
  await server.untilPrinted("is WAITING");
  await succeeds(server.run("cluster", "recover", "--nodes", "1"));
  await untilReady(server);
}

test("lost quorum: the writes that only the surviving etcd member has are recovered", async () => {
  const { tls, clientTls, clientFiles } = createCertificates();
  const etcd = await EtcdCluster.start({ members: 3, tls, clientTls });
  await requireLogin(etcd, "/strongroom", "secret");
  const access = [
    ...etcd.endpoints.map((url) => `--etcd=${url}`),
    ...Object.entries(clientFiles).map(([name, path]) => `--etcd-${name}=${path}`),
    ...["--etcd-user=node", "--etcd-password=secret"],
  ];
  const shared = [...access, "--backup", temporaryFolder(), "--founders=1", "--recovery-wait-ms=0"];
  const flags = async () => [...shared, `--peer-port=${await freePort()}`];
  // Without the third member, every acknowledged write is on the survivor.
  await etcd.kill(2);
  const lost = await new Server({ flags: await flags() }).start();
  const survivor = await new Server({ kek: lost.kek, flags: await flags() }).start();
  await succeeds(survivor.stop());
  const original = etcd.members.dataDir(0);
  const copy = join(etcd.folder, "salvaged");
  const salvage = () => new Process([etcdProgram, "salvage", original, copy]).ended;
  expect((await salvage()).output).toContain("stop the member first");
  const writer = await lost.client();
  for (let n = 0; n < 50; n++) await writer.call("INCR", "n");
  writer.close();
  await Promise.all([etcd.kill(0), etcd.kill(1), lost.kill()]);

  await succeeds(salvage());
  const isolated = `--listen-peer-urls=https://127.0.0.1:${await freePort()}`;
  etcd.startMember(0, `--data-dir=${copy}`, "--force-new-cluster", isolated);
  await succeeds(runProgram(["cluster", "close", ...access]));
  await recover(survivor);
  await succeeds(survivor.stop());

  await etcd.interrupt("lose");
  await requireLogin(etcd, "/strongroom", "secret");
  await recover(survivor);
  const added = await new Server({ kek: lost.kek, flags: await flags() }).start();
  const client = await added.client();
  expect(await client.call("INCR", "n")).toBe(51);
  client.close();
  await Promise.all([added.kill(), survivor.kill(), etcd.stop()]);
}, 300_000);
