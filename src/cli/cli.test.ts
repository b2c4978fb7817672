// Goal: a failed start leaves nothing open, a stop closes everything in order and in time, no key
// file is overwritten or created for existing data, and errors are printed as code, what, kept,
// todo.
// @module-tag slow

import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { StrongroomError } from "../base/errors.ts";
import { stateFolderOf } from "../node/state-directory.ts";
import type { VerifyResult } from "../node/verify/findings.ts";
import { systemRandom } from "../platform/crypto/random.ts";
import { NodeDisk } from "../platform/disk/disk.ts";
import { UntrustedDisk } from "../platform/disk/untrusted.ts";
import { systemClock } from "../platform/process/clock.ts";
import { systemVolumes } from "../platform/volumes/volumes.ts";
import { readRunFile, writeRunFile } from "../servers/admin/run-file.ts";
import { NodeDouble, nodeStatus as status } from "../servers/admin/testing/double.ts";
import { findSetting, settingNames, settingSections } from "../settings/table.ts";
import { isInside } from "../setup/paths.ts";
import type { CliContext } from "./context.ts";
import { type Parts, run } from "./program.ts";
import { loggableFields, openLogger } from "./serve/logger.ts";
import type { ServedNode } from "./serve/serve.ts";
import { StopRequest } from "./serve/stop.ts";
import { settingsOf } from "./settings/read.ts";
import { keksOf } from "./verify/command.ts";

let home: string;
let dataDir: string;
let out: string[];
let err: string[];
let events: string[];
let stop: StopRequest;
let failing: string | null;
let verified: VerifyResult;
let locked: boolean;
let served: NodeDouble | null;
let context: CliContext;

function step(name: string): void {
  events.push(name);
  if (failing === name) throw new StrongroomError("SERVER_LISTEN_FAILED", "port 1: EADDRINUSE");
}

const parts: Parts<ServedNode> = {
  openNode: async (settings) => {
    step(`open ${settings.kek.length}`);
    mkdirSync(join(settings["data-dir"], "encryption"), { recursive: true });
    served = new NodeDouble();
    return Object.assign(served, { close: async () => step("close node") });
  },
  listen: async () => {
    step("listen");
    return { port: 6380, close: async () => step("close sockets") };
  },
  verifyDirectory: async (_directory, keks) => {
    events.push(`verify ${keks.join()}`);
    return verified;
  },
  inspectStore: () => Promise.reject(new Error("not used")),
  convertDirectory: () => Promise.reject(new Error("not used")),
  withHome: () => Promise.reject(new Error("not used")),
  closeLogs: () => Promise.reject(new Error("not used")),
  untrustedDisk: (dataDir) => new UntrustedDisk(dataDir),
  lockDirectory: () => (locked ? null : { release: () => events.push("release") }),
};

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), "cli-"));
  dataDir = join(home, "data");
  out = [];
  err = [];
  events = [];
  stop = new StopRequest();
  failing = null;
  locked = false;
  served = null;
  verified = { counts: { records: 3 }, corruption: [] };
  context = {
    disk: new NodeDisk(),
    random: systemRandom,
    volumes: systemVolumes,
    clock: systemClock,
    out: (line) => out.push(line),
    err: (line) => err.push(line),
    environment: {},
    home,
  };
});

afterEach(() => rmSync(home, { recursive: true }));

const strongroom = (...argv: string[]) => run(argv, { context, parts, stop, version: "1.2.3" });
const serveArguments = () => [
  "serve",
  "--data-dir",
  dataDir,
  "--log-level",
  "silent",
  "--admin-port",
  "0",
];
const stateFolder = () => stateFolderOf(join(home, ".strongroom"), dataDir);
const signal = () => stop.request({ kind: "signal", name: "SIGTERM" });

async function whileServing(work: () => Promise<void>, ...more: string[]): Promise<number> {
  const ended = strongroom(...serveArguments(), ...more);
  await expect.poll(() => out.join("\n")).toMatch(/is ready/);
  await work();
  signal();
  return ended;
}

test("serve: opens node, then sockets; closes sockets, then node; exit status 0", {
  tags: "slow",
}, async () => {
  const ended = await whileServing(
    async () => {
      expect(readRunFile(context.disk, stateFolder())?.url).toMatch(/^http:/);
      expect(context.disk.status(join(dataDir, "run"))).toBe(null);
    },
    "--kek",
    "file:/k",
  );
  expect(ended).toBe(0);
  expect(events).toEqual(["open 1", "listen", "close sockets", "close node"]);
  expect(context.disk.list(stateFolder())).toEqual(["read.token"]);
});

test("serve: a start that fails late closes everything and reports the error", async () => {
  failing = "listen";
  expect(await strongroom(...serveArguments(), "--kek", "file:/k")).toBe(1);
  expect(events).toEqual(["open 1", "listen", "close node"]);
  expect(err.join()).toMatch(/^\[SERVER_LISTEN_FAILED\] .*EADDRINUSE.*; .*; .*/);
  expect(context.disk.list(stateFolder())).toEqual(["read.token"]);
});

test("serve: a stop during the start works", async () => {
  signal();
  expect(await strongroom(...serveArguments(), "--kek", "file:/k")).toBe(0);
  expect(events.at(-1)).toBe("close node");
});

test("serve: a stop also ends a start that waits for ever", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const opening = Promise.withResolvers<void>();
  const openNode = (): Promise<never> => new Promise(() => opening.resolve());
  const argv = [...serveArguments(), "--kek", "file:/k"];
  const ended = run(argv, { context, parts: { ...parts, openNode }, stop, version: "1.2.3" });
  await opening.promise;
  signal();
  await vi.advanceTimersByTimeAsync(20_000);
  expect(await ended).toBe(1);
});

test("serve: a fatal error stops the node with its code and status 1", async () => {
  stop.request({ kind: "fatal", error: new StrongroomError("NODE_HALTED") });
  expect(await strongroom(...serveArguments(), "--kek", "file:/k")).toBe(1);
  expect(err.join()).toMatch(/\[NODE_HALTED\]/);
});

test("serve: wrong settings are refused before anything is opened", async () => {
  expect(await strongroom(...serveArguments(), "--port", "x")).toBe(1);
  expect(await strongroom(...serveArguments(), "--port", "0")).toBe(1);
  expect(await strongroom(...serveArguments(), "--config", "")).toBe(1);
  expect(await strongroom(...serveArguments(), "--config", join(home, "none"))).toBe(1);
  expect(err.map((line) => line.split(" ", 1)[0])).toEqual([
    "[CONFIG_INVALID]",
    "[CONFIG_INVALID]",
    "[CONFIG_INVALID]",
    "[CONFIG_UNREADABLE]",
  ]);
  expect(await strongroom("serve", "--prot", "1")).toBe(2);
  expect(events).toEqual([]);
});

test("serve: settings can come from a file", async () => {
  const file = join(home, "s.conf");
  writeFileSync(file, `data-dir "${dataDir}"\nkek file:/a\nkek file:/b\nlog-level silent\n`);
  signal();
  expect(await strongroom("serve", "--config", file)).toBe(0);
  expect(events[0]).toBe("open 2");
});

test("serve: a password is never printed", async () => {
  await whileServing(async () => {}, "--kek", "file:/k", "--requirepass", "hunter2");
  expect([...out, ...err].join("\n")).toMatch(/redis-cli -p 6380 --askpass/);
  expect([...out, ...err].join("\n")).not.toMatch(/hunter2/);
});

test("default key: created once for a new directory, with advice; then used", async () => {
  const path = join(home, ".strongroom", "kek");
  await whileServing(async () => {}, "--default-key-file");
  expect(out.join("\n")).toMatch(/Created a new key file[\s\S]*Keep a copy/);
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(statSync(path).size).toBe(32);
  const before = readFileSync(path);
  out = [];
  stop = new StopRequest();
  await whileServing(async () => {}, "--default-key-file");
  expect(out.join("\n")).not.toMatch(/Created a new key/);
  expect(readFileSync(path)).toEqual(before);
});

test("default key: if it is missing for existing data, the start is refused", async () => {
  for (const data of ["log/1", "store/1", "encryption/keys.json"]) {
    mkdirSync(dirname(join(dataDir, data)), { recursive: true });
    writeFileSync(join(dataDir, data), "");
    expect(await strongroom(...serveArguments(), "--default-key-file")).toBe(1);
    expect(err.splice(0).join()).toMatch(/^\[KEK_COPY_MISSING\]/);
    rmSync(dataDir, { recursive: true });
  }
  mkdirSync(dataDir);
  writeFileSync(join(dataDir, "photo.jpg"), "");
  expect(await strongroom(...serveArguments(), "--default-key-file")).toBe(1);
  expect(err.join()).toMatch(/^\[DATA_DIR_FOREIGN\]/);
  expect(context.disk.status(join(home, ".strongroom", "kek"))).toBe(null);
  expect(events).toEqual([]);
});

test("default key: an unwritable home directory is reported without a crash", async () => {
  writeFileSync(join(home, "file"), "");
  context = { ...context, home: join(home, "file", "me") };
  expect(await strongroom(...serveArguments(), "--default-key-file")).toBe(1);
  expect(err.join()).toMatch(/^\[KEYGEN_FAILED\] .*file.me.*ENOTDIR.*; .*--kek/);
  expect(events).toEqual([]);
});

test("verify: an invalid data directory is reported with its path", async () => {
  writeFileSync(dataDir, "");
  expect(await strongroom("verify", "--data-dir", dataDir, "--scan", "text")).toBe(1);
  expect(err.join()).toContain(`[DATA_DIR_UNUSABLE]`);
  expect(err.join()).toContain(`${dataDir}: ENOTDIR`);
});

test("default key: without a home directory, --kek is required", async () => {
  context = { ...context, home: "" };
  expect(await strongroom(...serveArguments(), "--default-key-file")).toBe(1);
  expect(err.join()).toMatch(/^\[CONFIG_INVALID\] .*no home directory.*--kek/);
  expect(keksOf(context, settingsOf(context, {}))).toEqual([]);
  expect(events).toEqual([]);
});

test("verify: an inaccessible path is reported without a crash", async () => {
  expect(await strongroom("verify", "--data-dir", join(home, "x".repeat(300)))).toBe(1);
  expect(err.join()).toMatch(/^\[DATA_DIR_UNUSABLE\] .*ENAMETOOLONG/);
});

test("status: an inaccessible path is reported without a crash", async () => {
  expect(await strongroom("status", "--data-dir", join(home, "x".repeat(300)))).toBe(1);
  expect(err.join()).toMatch(/^\[DATA_DIR_UNUSABLE\] .*ENAMETOOLONG/);
});

test("verify: works with an inaccessible home directory", async () => {
  const elsewhere = { ...context, home: join(home, "x".repeat(300)) };
  expect(keksOf(elsewhere, settingsOf(elsewhere, {}))).toEqual([]);
});

test("default key: created in a directory that only has files of refused starts", async () => {
  mkdirSync(join(dataDir, "store"), { recursive: true });
  writeFileSync(join(dataDir, "lock"), "");
  await whileServing(async () => {}, "--default-key-file");
  expect(out.join("\n")).toMatch(/Created a new key file/);
});

test("default key: not created if a database was there and only the lock is left", async () => {
  mkdirSync(dataDir);
  writeFileSync(join(dataDir, "lock"), "used");
  expect(await strongroom(...serveArguments(), "--default-key-file")).toBe(1);
  expect(err.join()).toMatch(/^\[DATA_DIR_EMPTIED\]/);
  expect(context.disk.status(join(home, ".strongroom", "kek"))).toBe(null);
});

test("default key: not created with --kek or with encryption off", async () => {
  signal();
  await strongroom(...serveArguments(), "--default-key-file", "--kek", "file:/k");
  stop = new StopRequest();
  signal();
  await strongroom(...serveArguments(), "--default-key-file", "--encryption", "off");
  expect(context.disk.status(join(home, ".strongroom", "kek"))).toBe(null);
  expect(events.filter((event) => event.startsWith("open"))).toEqual(["open 1", "open 0"]);
});

test("default key: never inside the data directory", async () => {
  expect(await strongroom("serve", "--default-key-file", "--data-dir", home)).toBe(1);
  expect(err.join()).toMatch(/would be in the data directory/);
  expect(isInside("/a/b", "/a")).toBe(true);
  expect(isInside("/ab", "/a")).toBe(false);
});

test("keygen: 32 bytes, mode 0600, never overwrites a file", async () => {
  const path = join(home, "kek");
  expect(await strongroom("keygen", "--out", path)).toBe(0);
  expect([statSync(path).size, statSync(path).mode & 0o777]).toEqual([32, 0o600]);
  const before = readFileSync(path);
  expect(await strongroom("keygen", "--out", path)).toBe(1);
  expect(readFileSync(path)).toEqual(before);
  expect(err.join("\n")).toMatch(/\[KEYGEN_FAILED\].*already exists/);
  expect(await strongroom("keygen", "--out", join(home, "new", "kek"))).toBe(0);
  expect(statSync(join(home, "new")).mode & 0o777).toBe(0o700);
  expect(await strongroom("keygen")).toBe(2);
});

test("status and rotate-dek: find the running node by its directory", async () => {
  await whileServing(
    async () => {
      out = [];
      expect(await strongroom("status", "--data-dir", dataDir)).toBe(0);
      expect(out.join("\n")).toMatch(/state\s+serving[\s\S]*1 {2}storage {2}active/);
      out = [];
      expect(await strongroom("status", "--data-dir", dataDir, "--json")).toBe(0);
      expect(JSON.parse(out.join("\n"))).toEqual(status);
      out = [];
      expect(await strongroom("rotate-dek", "log", "--data-dir", dataDir)).toBe(0);
      expect(out.join()).toBe("the active log key is 4, since log entry 6");
      expect(await strongroom("rotate-dek", "index", "--data-dir", dataDir)).toBe(1);
    },
    "--kek",
    "file:/k",
  );
  expect(await strongroom("status", "--data-dir", dataDir)).toBe(1);
  expect(err.join("\n")).toMatch(/\[ADMIN_NOT_RUNNING\]/);
});

test("status: finds the only running node from any folder, but changes never guess", async () => {
  const folder = process.cwd();
  process.chdir(mkdtempSync(join(home, "elsewhere")));
  onTestFinished(() => process.chdir(folder));
  const killed = stateFolderOf(join(home, ".strongroom"), join(home, "killed"));
  context.disk.makeDirectory(killed);
  writeRunFile(context.disk, killed, home, { pid: 2 ** 30, url: "http://127.0.0.1:1" });
  const check = async (): Promise<void> => {
    expect(await strongroom("status")).toBe(0);
    expect(await strongroom("rotate-dek")).toBe(1);
    expect(err.at(-1)).toContain(`the running nodes use ${dataDir}`);
    mkdirSync("data");
    expect(await strongroom("status")).toBe(1);
  };
  await whileServing(check, "--kek", "file:/k");
});

test("serve: the data never lies inside the folder of an unpacked tarball", async () => {
  context.environment.STRONGROOM_PROGRAM_DIR = home;
  expect(await strongroom(...serveArguments(), "--kek", "file:/k")).toBe(1);
  expect(err.join()).toMatch(/CONFIG_INVALID.*inside the program's folder/);
  const folder = process.cwd();
  context.environment.STRONGROOM_PROGRAM_DIR = mkdtempSync(join(home, "unpacked"));
  process.chdir(context.environment.STRONGROOM_PROGRAM_DIR);
  onTestFinished(() => process.chdir(folder));
  expect(settingsOf(context, {})["data-dir"]).toBe(join(home, ".local/share/strongroom/data"));
  process.chdir(home);
  expect(settingsOf(context, {})["data-dir"]).toBe("data");
});

test.each([
  ["stauts", "`strongroom status`?"],
  ["start", "`strongroom serve`?"],
  ["restor", "`strongroom backup restore`?"],
  ["keys-rotate", "`strongroom keys rotate`?"],
  ["help bakup", "`strongroom backup`?"],
  ["stop", "SIGTERM"],
  ["--port", "strongroom serve"],
  ["zebra", "strongroom --help"],
])("help: the unknown command %s gets a hint", async (line, hint) => {
  expect(await strongroom(...line.split(" "))).toBe(2);
  expect(err[1]).toContain(hint);
});

async function helpOf(line: string): Promise<string> {
  out = [];
  expect(await strongroom(...line.split(" "))).toBe(0);
  return out.join("\n");
}

test.each([
  "--help",
  "serve --help",
  "serve --help all",
  "cluster --help",
  "cluster init --help",
  "cluster join --help",
  "keys --help",
])("help: `%s` fits into 80 columns", async (line) => {
  const lines = (await helpOf(line)).split("\n");
  expect(lines.filter((one) => one.length > 80)).toEqual([]);
});

test("help: serve describes the basic settings, and the others on request", async () => {
  const shown = settingNames.filter((name) => findSetting(name)?.hidden !== true);
  const described = (help: string) => shown.filter((name) => help.includes(`\n  --${name} `));
  const short = await helpOf("serve --help");
  expect(described(short)).toEqual(Object.keys(settingSections.Basics));
  expect(shown.filter((name) => !short.split(/\s/).includes(`--${name}`))).toEqual([]);
  expect(described(await helpOf("serve --help all"))).toEqual(shown);
  expect(described(await helpOf("serve --help scrub"))).toEqual(["scrub-interval"]);
  expect(described(await helpOf("serve -h Failover"))).toContain("copies");
  expect(await helpOf("serve --help zebra")).toBe(short);
  expect(described(await helpOf("cluster init --help"))).toContain("announce");
});

test("help: every command and every option of serve has a section", async () => {
  for (const line of ["--help", "cluster --help", "keys --help"])
    expect(await helpOf(line)).not.toMatch(/^Commands:/m);
  expect(await helpOf("cluster --help")).toMatch(/^Create a cluster:\n {2}init /m);
  expect(await helpOf("serve --help all")).not.toMatch(/^Options:/m);
  expect(await strongroom("version", "--json")).toBe(0);
  expect(JSON.parse(out.at(-1) as string)).toMatchObject({ version: "1.2.3", featureLevelMin: 1 });
});

test("verify: reports counts and corruption, and fails on corruption", async () => {
  mkdirSync(dataDir);
  expect(await strongroom("verify", "--data-dir", dataDir, "--kek", "file:/k")).toBe(0);
  expect(out.join("\n")).toMatch(/records {2}3[\s\S]*no corruption found/);
  expect(events).toEqual(["verify file:/k", "release"]);
  const problem = "[CRYPTO_TAG_MISMATCH] record";
  verified = { counts: { records: 2 }, corruption: [{ path: "store/1", offset: 9, problem }] };
  expect(await strongroom("verify", "--data-dir", dataDir)).toBe(1);
  expect(out.join("\n")).toMatch(/Damage store\/1 at 9: \[CRYPTO_TAG_MISMATCH\]/);
  expect(err.join()).toMatch(/\[VERIFY_DAMAGED\]/);
});

test("verify: the running node checks the data while it serves", async () => {
  const step = { records: 7, entries: 2, bytes: 9, bytesTotal: 9, failures: 0, findings: [] };
  await whileServing(
    async () => {
      locked = true;
      served!.progress = [{ ...step, phase: "done", clean: true }];
      out = [];
      expect(await strongroom("verify", "--data-dir", dataDir)).toBe(0);
      expect(out.join("\n")).toMatch(/records +7\nlog entries +2\nno corruption found/);
      const findings = [{ code: "CRYPTO_TAG_MISMATCH", place: "segment 4 at offset 4096" }];
      served!.progress = [{ ...step, phase: "done", clean: false, failures: 3, findings }];
      expect(await strongroom("verify", "--data-dir", dataDir)).toBe(1);
      expect(out.join("\n")).toMatch(/Damage segment 4 at offset 4096: \[CRYPTO_TAG_MISMATCH\]/);
      expect(out.join("\n")).toMatch(/and 2 more/);
      served!.progress = [];
      expect(await strongroom("verify", "--data-dir", dataDir)).toBe(1);
      expect(err.join("\n")).toMatch(/\[ADMIN_STREAM_BROKEN\]/);
    },
    "--kek",
    "file:/k",
  );
});

test("verify: if the running node does not respond, it searches, but fails", async () => {
  mkdirSync(dataDir);
  locked = true;
  expect(await strongroom("verify", "--data-dir", dataDir)).toBe(1);
  expect(err.join()).toMatch(/\[VERIFY_RUNNING\]/);
  expect(await strongroom("verify", "--data-dir", dataDir, "--scan", "canary", "other")).toBe(1);
  expect(out.join("\n")).toContain("found 0");
  writeFileSync(join(dataDir, "file"), `xx${Buffer.from("the canary").toString("base64")}`);
  expect(await strongroom("verify", "--data-dir", dataDir, "--scan", "canary")).toBe(1);
  expect(out.join("\n")).toMatch(/FOUND text 1 \(base64 at 1\) in file at/);
  expect(out.join("\n")).not.toMatch(/canary/);
});

test("help: every command has an example, and serve lists the settings", async () => {
  for (const command of ["serve", "keygen", "status", "rotate-dek", "verify"]) {
    out = [];
    expect(await strongroom(command, "--help")).toBe(0);
    expect(out.join("\n")).toMatch(/Examples?:\n( {2}\w.*\n)? {2}\$ strongroom/);
  }
  out = [];
  await strongroom("serve", "--help");
  expect(out.join("\n")).toMatch(/--cache-bytes <bytes>[\s\S]*STRONGROOM_CACHE_BYTES/);
  expect(out.join("\n")).toMatch(
    /--cache-bytes <bytes>.*\n.*default about a quarter of the memory/,
  );
  expect(await strongroom()).toBe(2);
  expect(await strongroom("nothing")).toBe(2);
  out = [];
  expect(await strongroom("--version")).toBe(0);
  expect(out).toEqual(["1.2.3"]);
});

test("logger: the text of an unexpected error is not logged", () => {
  const error = new TypeError("cannot read 'customer secret'");
  const logged = JSON.stringify(loggableFields(error));
  expect(logged).toMatch(/TypeError/);
  expect(logged).toMatch(/cli\.test\.ts/);
  expect(logged).not.toMatch(/customer/);
  expect(loggableFields(new StrongroomError("NODE_HALTED"))).toMatchObject({ code: "NODE_HALTED" });
  expect(loggableFields("customer secret")).toEqual({ kind: "string" });
  expect(openLogger("silent").level).toBe("silent");
});

test("crash: an unexpected error ends with 70 and without its text", async () => {
  mkdirSync(dataDir);
  chmodSync(dataDir, 0o700);
  const broken = { ...parts, lockDirectory: () => JSON.parse("customer secret") };
  const ended = await run(["verify", "--data-dir", dataDir], {
    context,
    parts: broken,
    stop,
    version: "1",
  });
  expect(ended).toBe(70);
  expect(err.join()).toMatch(/SyntaxError/);
  expect(err.join()).not.toMatch(/customer/);
});

test.each([
  ["--lost none --nodes 3", "'--nodes <n>' cannot be used with option '--lost <nodes>'"],
  ["--lost none --url http://a", "'--url <url>' cannot be used with option '--lost <nodes>'"],
  ["--nodes 3 --yes", "'--nodes <n>' cannot be used with option '--yes'"],
  ["--from a --setup-only", "'--setup-only' needs --lost"],
  ["--nodes 3 --backup elsewhere", "'--backup' needs --lost"],
  ["--nodes 3 --save 60 1", "'--save' needs --lost"],
])("recover: %s is refused, because one flag would have no effect", async (line, reason) => {
  expect(await strongroom("cluster", "recover", ...line.split(" "))).toBe(2);
  expect(err.join()).toContain(reason);
});
