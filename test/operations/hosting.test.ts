// Goal: a node works under Kubernetes and systemd: probes need no credentials, a volume with
// `fsGroup` can be used again, and the service manager learns of readiness and of a wrong KEK.
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freePort, Server, temporaryFolder, writeKek } from "../support/server.ts";

test("health port: gives statuses to everybody, and neither reasons nor calls", async () => {
  const port = await freePort();
  const flags = ["--health-port", `${port}`, "--health-bind", "127.0.0.1"];
  const server = await new Server({ flags }).start();
  const get = async (path: string, method = "GET"): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { method });
    return `${response.status} ${await response.text()}`;
  };
  await expect.poll(() => get("/readyz")).toBe("200 ok\n");
  expect([await get("/healthz"), await get("/leaderz")]).toEqual(["200 ok\n", "200 ok\n"]);
  expect(await get("/metrics")).toMatch(/^404/);
  expect(await get("/strongroom.admin.v1.AdminService/GetStatus", "POST")).toMatch(/^404/);
  await server.stop();
  server.flags = [...flags, "--health-metrics"];
  await server.start();
  await expect.poll(() => get("/metrics")).toMatch(/^200 .*strongroom_/s);
  await server.stop();
});

test("shutdown-delay: /readyz fails while a stopping node still accepts clients", async () => {
  const port = await freePort();
  const flags = ["--health-port", `${port}`, "--health-bind", "127.0.0.1"];
  const server = await new Server({ flags: [...flags, "--shutdown-delay", "3s"] }).start();
  const statusOf = async (path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).status;
  await expect.poll(() => statusOf("/readyz")).toBe(200);
  const stopped = server.stop();
  await expect.poll(() => statusOf("/readyz")).toBe(503);
  expect(await (await server.client()).call("INCR", "n")).toBe(1);
  expect([await statusOf("/healthz"), await statusOf("/leaderz")]).toEqual([200, 200]);
  await stopped;
});

test("fsGroup: a node starts again after the kubelet has opened its files to a group", async () => {
  const stateDir = join(temporaryFolder(), "state");
  const server = await new Server({ stateDir }).start();
  await (await server.client()).call("SET", "k", "v");
  await server.stop();
  const folders = [stateDir, server.dataDir];
  execFileSync("chmod", ["-R", "g+rwX", ...folders]);
  execFileSync("find", [...folders, "-type", "d", "-exec", "chmod", "g+s", "{}", "+"]);
  await server.start();
  expect(String(await (await server.client()).call("GET", "k"))).toBe("v");
  await server.stop();
  expect(execFileSync("find", [...folders, "-perm", "/077"], { encoding: "utf8" })).toBe("");
});

test("systemd: a node reports that it is ready, and ends with 78 after a wrong KEK", async () => {
  const folder = temporaryFolder();
  const told = join(folder, "told");
  writeFileSync(told, "");
  const script = `#!/bin/sh\necho "$NOTIFY_SOCKET $* $STRONGROOM_REQUIREPASS" >${told}\n`;
  writeFileSync(join(folder, "systemd-notify"), script, { mode: 0o700 });
  const environment = { NOTIFY_SOCKET: "@test", PATH: `${folder}:${process.env.PATH}` };
  const server = await new Server({ environment, password: "secret" }).start();
  await expect.poll(() => readFileSync(told, "utf8")).toBe("@test --ready --status= \n");
  await server.stop();
  const refusal = (code: string) => ({ status: 78, output: expect.stringContaining(code) });
  server.flags = ["--admin-tls-cert", told, "--admin-tls-key", told];
  expect(await server.refused()).toMatchObject(refusal("ADMIN_TLS_INVALID"));
  server.flags = [];
  writeKek(join(folder, "other"));
  server.spec = `file:${join(folder, "other")}`;
  expect(await server.refused()).toMatchObject(refusal("KEK_WRONG"));
});
