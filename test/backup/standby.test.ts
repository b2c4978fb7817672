// Goal: the commands of docs/operations/second-site.md work with real processes. A promoted standby
// has a prefix of the writes, no file has plaintext, and no two copies share a nonce.
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { pause } from "../../src/platform/testing/wait.ts";
import { hangingVolume } from "../support/hanging-volume.ts";
import { searchableFiles } from "../support/inner-files.ts";
import { startProgram } from "../support/program.ts";
import { python } from "../support/python.ts";
import { freePort, root, Server, temporaryFolder, writeKek } from "../support/server.ts";

const folder = temporaryFolder();
const destination = join(folder, "backup");
const primary = new Server({ flags: ["--backup", destination] });
const secret = "card-4111";

function restore({ dataDir, kek }: Server, ...flags: string[]) {
  const place = ["--data-dir", dataDir, "--state-dir", join(folder, "state")];
  const source = ["--backup", destination, "--kek", `file:${kek}`];
  return startProgram(["backup", "restore", ...source, ...place, ...flags]);
}

/** The digest of the ciphertext for each pair of a subkey and a nonce in a data directory. */
function noncesOf({ dataDir, kek }: Server): [string, string][] {
  const ledger = join(temporaryFolder(), "ledger");
  const reader = join(root, "test/security/decrypt.py");
  execFileSync(python, [reader, kek, dataDir, "--quiet", "--ledger", ledger], { stdio: "pipe" });
  const rows = readFileSync(ledger, "utf8").trim().split("\n");
  return rows.map((row) => [row.slice(0, -32), row.slice(-32)]);
}

test("standby: it survives SIGKILL, and takes over from a killed primary", {
  tags: "python",
}, async () => {
  const client = await (await primary.start()).client();
  let acknowledged = 0;
  const writing = (async () => {
    for (; ; await pause(10))
      acknowledged = Number(await client.call("RPUSH", secret, `${secret}-${acknowledged}`));
  })().catch(() => {});
  const standby = new Server();
  const clone = new Server();
  const mistaken = restore(standby, "--follow");
  await mistaken.untilPrinted("KEK_WRONG");
  await mistaken.stop("SIGTERM");
  expect(existsSync(standby.dataDir)).toBe(false);
  for (const { kek } of [standby, clone]) writeKek(kek, readFileSync(primary.kek));

  const killed = restore(standby, "--follow");
  await killed.untilPrinted("the standby is following");
  await primary.rotate("storage");
  await killed.stop("SIGKILL");
  cpSync(standby.dataDir, clone.dataDir, { recursive: true });
  expect((await restore(clone, "--promote").ended).output).toContain("--accept live-primary");
  const port = await freePort();
  const health = ["--health-bind", "127.0.0.1", "--health-port", `${port}`];
  const resumed = restore(standby, "--follow", ...health, "--health-metrics", "yes");
  await resumed.untilPrinted("the standby is following");
  resumed.signal("SIGHUP");
  expect((await standby.run("status")).output).toContain("STANDBY_NOT_PROMOTED");
  const get = (path: string) => fetch(`http://127.0.0.1:${port}/${path}`);
  expect([(await get("readyz")).status, (await get("leaderz")).status]).toEqual([200, 503]);
  const required = acknowledged;
  const requiredMs = Date.now();
  const completeMs = async () =>
    1000 * Number(/^\w+_timestamp_seconds (.+)/m.exec(await (await get("metrics")).text())?.[1]);
  await expect.poll(completeMs, { timeout: 60_000 }).toBeGreaterThan(requiredMs + 100);
  await Promise.all([primary.kill(), writing]);
  expect(await resumed.stop()).toMatchObject({ status: 0 });
  expect(resumed.output).not.toMatch(/copying the base|card/);
  const files = [...searchableFiles(standby.kek, standby.dataDir, clone.dataDir)];
  expect(files.filter(([, bytes]) => bytes.includes(secret))).toEqual([]);

  for (const server of [standby, clone]) {
    const { printed } = await promoted(server);
    expect(Date.parse(JSON.parse(printed).groups[0].time)).toBeGreaterThan(requiredMs);
    const own = await (await server.start()).client();
    const list = (await own.call("LRANGE", secret, 0, -1)) as string[];
    expect(list.length).toBeGreaterThanOrEqual(required);
    expect(list).toEqual(list.map((_, n) => `${secret}-${n}`));
    await own.call("SET", "site", server.dataDir);
    await server.stop();
  }
  const sealed = [standby, clone].flatMap(noncesOf);
  const byNonce = new Map(sealed);
  expect(byNonce.size).toBeGreaterThan(4);
  expect(sealed.filter(([nonce, digest]) => byNonce.get(nonce) !== digest)).toEqual([]);
});

/** The unit tests cover the wait for the primary's silence, which takes 12 seconds. */
async function promoted(server: Server) {
  const command = restore(server, "--promote", "--accept", "live-primary", "--json");
  expect((await command.ended).status, command.output).toBe(0);
  return command;
}

test("standby: a promotion gets past a directory that hangs", { tags: "fuse" }, async () => {
  const { dataDir, kek } = new Server();
  writeKek(kek);
  const { volume, prefix } = hangingVolume();
  const flags = ["--backup", `${volume}/backup`, "--kek", `file:${kek}`, "--data-dir", dataDir];
  const promotion = startProgram(["backup", "restore", "--promote", ...flags], { prefix });
  expect((await promotion.ended).output).toContain("STANDBY_NOT_FOUND");
});

test("standby: its systemd unit has the sandbox of the node's", () => {
  const [node, standby] = ["strongroom", "strongroom-standby"].map((name) =>
    readFileSync(join(root, `ops/debian/${name}.service`), "utf8"),
  );
  expect(standby).toContain(node.slice(node.indexOf("LimitNOFILE")));
});
