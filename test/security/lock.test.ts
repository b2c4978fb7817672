// Goal: a revoked KEK stops its database, and no other. After it is back, no acknowledged write is
// missing.
// Method: a server and two databases of the library, with key files that the test takes away.
import { once } from "node:events";
import { renameSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { open } from "../../src/index.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { Client } from "../support/resp.ts";
import { Server, stateDir, temporaryFolder, writeKek } from "../support/server.ts";

test("lock: the server exits, its next start waits, and every write is there", async () => {
  const server = await new Server({ flags: ["--lock-without-kek", "1s"] }).start();
  const client = await server.client();
  renameSync(server.kek, `${server.kek}.away`);
  let acknowledged = 0;
  const increment = () => client.call("INCR", "count").catch(() => null);
  while ((await increment()) !== null) acknowledged++;
  const ended = await server.process?.ended;
  expect(ended).toMatchObject({ status: 1, output: expect.stringContaining("[KEK_REVOKED]") });
  const waiting = await server.spawn();
  await until(() => waiting.output.includes("kek-unavailable"));
  renameSync(`${server.kek}.away`, server.kek);
  await until(() => waiting.output.includes("is ready"));
  const again = await Client.open({ port: server.port });
  // The reply to the last write may have been lost.
  expect([0, 1]).toContain(Number(await again.call("GET", "count")) - acknowledged);
  again.close();
  expect((await server.stop()).status).toBe(0);
});

test("lock: the library closes only the database of that KEK, and emits `locked`", async () => {
  const folder = temporaryFolder();
  const openTenant = (name: string) => {
    const kek = `file:${join(folder, name)}.kek`;
    return open({
      dataDir: join(folder, name),
      stateDir,
      kek,
      lockWithoutKek: "1s",
      auditLog: "off",
    });
  };
  for (const name of ["a", "b"]) writeKek(join(folder, `${name}.kek`));
  const a = await openTenant("a");
  const b = await openTenant("b");
  await a.execute("SET", "k", "v");
  renameSync(join(folder, "a.kek"), join(folder, "away"));
  expect(await once(a as never, "locked")).toMatchObject([{ code: "KEK_REVOKED" }]);
  await expect(a.execute("GET", "k")).rejects.toMatchObject({ code: "NODE_STOPPING" });
  expect(await b.execute("SET", "k", "v")).toBe("OK");
  const opening = openTenant("a");
  renameSync(join(folder, "away"), join(folder, "a.kek"));
  const again = await opening;
  expect(await again.execute("GET", "k")).toBe("v");
  await Promise.all([again.close(), b.close()]);
});
