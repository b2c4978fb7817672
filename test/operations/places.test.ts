// Goal: an unusable data directory is refused with its path and advice, never with a crash. A
// backup can be verified on a read-only mount, also while a node uses it.
// Method: real processes with mounts in their own namespace (unshare(1)).
import { cpSync, existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { commandOf } from "../support/program.ts";
import { type Ended, Process, Server, temporaryFolder, writeKek } from "../support/server.ts";

const namespace = process.getuid?.() === 0 ? ["unshare", "-m"] : ["unshare", "-Urm"];
const program = commandOf([]);
const folder = temporaryFolder();
const place = join(folder, "place");
mkdirSync(place);

/** Runs the program after `mount`, a shell script, has mounted something at `place`. */
function mounted(mount: string, ...args: string[]): Promise<Ended> {
  const script = `${mount} && exec "$@"`;
  return new Process([...namespace, "sh", "-c", script, "sh", ...program, ...args]).ended;
}

const run = (...args: string[]): Promise<Ended> => new Process([...program, ...args]).ended;
const readOnly = (from: string): string =>
  `mount --bind ${from} ${place} && mount -o remount,bind,ro ${place}`;

async function filled(): Promise<Server> {
  const server = await new Server().start();
  const client = await server.client();
  for (let n = 0; n < 20; n++) await client.call("SET", `k${n}`, "v");
  client.close();
  return server;
}

function expectRefused({ status, output }: Ended, where: string, code: string): void {
  expect(output).toContain(`[DATA_DIR_UNUSABLE]`);
  expect(output).toContain(`(${where}: ${code})`);
  expect(output).toMatch(/; no data was changed; check that the directory belongs/);
  expect(output).not.toContain("crash");
  expect(status).toBe(1);
}

test("places: every command refuses an unusable data directory", async () => {
  const file = join(folder, "file");
  writeFileSync(file, "");
  const inside = join(file, "data");
  const clear = ["--encryption", "off", "--admin-port", "0", "--data-dir"];
  expectRefused(await run("serve", ...clear, file), join(file, "log"), "ENOTDIR");
  expectRefused(await run("serve", ...clear, inside), join(inside, "log"), "ENOTDIR");
  expectRefused(await run("verify", "--data-dir", file), file, "ENOTDIR");
  const status = await run("status", "--data-dir", file);
  expect([status.status, status.output]).toEqual([1, expect.stringMatching(/ADMIN_NOT_RUNNING/)]);
});

test("places: a disk that is read-only or full is refused at the start", {
  tags: "mounts",
}, async () => {
  const clear = ["serve", "--encryption", "off", "--admin-port", "0", "--data-dir"];
  const data = join(place, "data");
  const ro = await mounted(`mount -t tmpfs -o ro tmpfs ${place}`, ...clear, data);
  expectRefused(ro, data, "EROFS");
  const none = await mounted(`mount -t tmpfs -o nr_inodes=1 tmpfs ${place}`, ...clear, data);
  expectRefused(none, data, "ENOSPC");
});

test("places: a start that waits for disk space stops on SIGTERM and SIGINT", {
  tags: "mounts",
}, async () => {
  const kek = join(folder, "kek");
  writeKek(kek);
  // The first log entry takes the last page. With more room, the start would wait only if the log's
  // preallocation came before the write of keys.json.
  const script = `mount -t tmpfs -o size=20k tmpfs ${place} && exec "$@"`;
  const serve = ["serve", "--kek", `file:${kek}`, "--admin-port", "0", "--data-dir", place];
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    // Each start finds an empty disk. The state directory of the previous one would report lost
    // data.
    const state = ["--state-dir", join(folder, signal)];
    const argv = [...program, ...serve, ...state];
    const started = new Process([...namespace, "sh", "-c", script, "sh", ...argv]);
    await expect.poll(() => started.output).toMatch(/\[SIDECAR_DISK_FULL\]/);
    started.signal(signal);
    const { status, output } = await started.ended;
    expect([status, output]).toEqual([0, expect.stringContaining(`"reason":"${signal}"`)]);
    expect(output).not.toContain("halted");
  }
});

test("places: a start can create a key after one without a key was refused", async () => {
  const data = join(folder, "new", "data");
  const home = join(folder, "home");
  mkdirSync(home);
  const serve = ["serve", "--port", "0", "--admin-port", "0", "--data-dir", data];
  const socket = ["--unixsocket", join(folder, "socket")];
  const refused = await run(...serve, ...socket);
  expect([refused.status, refused.output]).toEqual([1, expect.stringMatching(/keygen --out/)]);
  expect(existsSync(join(folder, "new"))).toBe(false);
  const argv = [...program, ...serve, ...socket, "--default-key-file"];
  const started = new Process(argv, { environment: { HOME: home } });
  await expect.poll(() => started.output).toMatch(/is ready/);
  started.signal("SIGTERM");
  expect((await started.ended).status).toBe(0);
});

test("places: verify reads a read-only backup, with and without a lock file", {
  tags: "mounts",
}, async () => {
  const server = await filled();
  await server.stop();
  const copy = join(server.folder, "copy");
  cpSync(server.dataDir, copy, { recursive: true, filter: (path) => !path.endsWith("/lock") });
  for (const from of [server.dataDir, copy]) {
    const before = readdirSync(from);
    const args = ["verify", "--data-dir", place, "--kek", server.spec];
    const { status, output } = await mounted(readOnly(from), ...args);
    expect(output).toMatch(/log entries +21\n[\s\S]*no corruption found/);
    expect(status).toBe(0);
    expect(readdirSync(from)).toEqual(before);
  }
});

test("places: verify on a read-only mount asks the node that uses the directory", {
  tags: "mounts",
}, async () => {
  const server = await filled();
  const { status, output } = await mounted(readOnly(server.dataDir), "verify", "--data-dir", place);
  expect(output).toMatch(/^records +\d+\nlog entries +\d+\nno corruption found/);
  expect(status).toBe(0);
  await server.stop();
});
