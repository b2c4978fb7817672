// Goal: each command sends exactly the request that its arguments describe, and prints formats that
// other tools rely on. Irreversible changes need --yes. After a lost response, the request is
// repeated with the same id.
// @module-tag slow

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import { NodeDisk } from "../../platform/disk/disk.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { pause } from "../../platform/testing/wait.ts";
import { systemVolumes } from "../../platform/volumes/volumes.ts";
import type { KekInfo } from "../../replica/api/key-api.ts";
import { tokenFile } from "../../servers/admin/run-file.ts";
import { openTestPort, type TestPort } from "../../servers/admin/testing/port.ts";
import { inGroups, inNamedGroups } from "../admin/groups.ts";
import type { CliContext } from "../context.ts";
import { type Parts, run } from "../program.ts";
import type { ServedNode } from "../serve/serve.ts";
import { StopRequest } from "../serve/stop.ts";

let port: TestPort;
let home: string;
let out: string[];
let err: string[];
let drawn: string[];

const unused = (): never => {
  throw new Error("not a part of these commands");
};
const parts: Parts<ServedNode> = {
  openNode: unused,
  listen: unused,
  verifyDirectory: unused,
  lockDirectory: unused,
  untrustedDisk: unused,
  convertDirectory: unused,
  inspectStore: unused,
  closeLogs: unused,
  withHome: unused,
};

function context(): CliContext {
  return {
    disk: new NodeDisk(),
    random: systemRandom,
    volumes: systemVolumes,
    clock: systemClock,
    out: (line) => out.push(line),
    err: (line) => err.push(line),
    ...(drawn.length === 0 ? {} : { redraw: (text: string) => drawn.push(text) }),
    environment: {},
    home,
  };
}

function strongroom(...argv: string[]): Promise<number> {
  out = [];
  err = [];
  const stop = new StopRequest();
  return run(argv, { context: context(), parts, stop, version: "0" });
}

function here(...argv: string[]): Promise<number> {
  return strongroom(...argv, "--data-dir", port.directory, "--state-dir", port.stateDir);
}

async function json(...argv: string[]): Promise<Record<string, unknown>> {
  expect(await here(...argv, "--json")).toBe(0);
  return JSON.parse(out.join("\n")) as Record<string, unknown>;
}

function asked(name: string): unknown[][] {
  return port.node.calls.filter(([called]) => called === name);
}

beforeEach(async () => {
  port = await openTestPort();
  home = mkdtempSync(join(tmpdir(), "keys-"));
  drawn = [];
});

afterEach(async () => {
  await port.close();
  rmSync(home, { recursive: true, force: true });
});

test("status: JSON has the active keys, and all keys with state, bytes and records", {
  tags: "slow",
}, async () => {
  const status = await json("keys", "status");
  expect(status.active).toEqual({ storage: 1, log: 2, index: 3, peer: 5001 });
  expect(status.keys).toContainEqual(
    expect.objectContaining({ id: 1, purpose: "storage", state: "active", bytes: 10, records: 1 }),
  );
  expect(await here("keys", "status")).toBe(0);
  expect(out.join("\n")).toMatch(/storage 1, log 2, index 3/);
  expect(out.join("\n")).toMatch(/file:00112233 +file +works/);
});

test("--url and --token-file: connect to a node without its directory", async () => {
  const token = tokenFile(port.folder);
  const at = ["--url", port.url, "--token-file", token, "--json"];
  expect(await strongroom("keys", "status", ...at)).toBe(0);
  expect(JSON.parse(out.join("\n"))).toHaveProperty("active.storage", 1);
  expect(await strongroom("keys", "status", "--url", port.url)).toBe(1);
  expect(err.join()).toMatch(/CONFIG_INVALID/);
  expect(await strongroom("keys", "status", "--url", "ftp://x", "--token-file", token)).toBe(1);
  expect(await strongroom("keys", "status", "--url", port.url, "--token-file", "/none")).toBe(1);
  expect(err.join()).toMatch(/CONFIG_UNREADABLE/);
});

test("without a running node, commands report that and return status 1", async () => {
  expect(await strongroom("keys", "status", "--data-dir", home)).toBe(1);
  expect(err.join()).toMatch(/^\[ADMIN_NOT_RUNNING\]/);
});

test("history: prints a table, or JSON events", async () => {
  expect(await json("keys", "history")).toHaveProperty("events.0.kind", "bootstrap");
  await here("keys", "history");
  expect(out[1]).toMatch(/2023-11-14T22:13:20Z/);
});

test("rotate: needs the purpose; prints the new key and its log entry", async () => {
  const rotated = await json("keys", "rotate", "storage");
  expect(rotated).toMatchObject({ keyId: 4, appliedIndex: 6, changed: true });
  expect(asked("rotate")[0]?.slice(2)).toEqual(["storage", 0]);
  await here("keys", "rotate", "log", "--if-active", "2");
  expect(asked("rotate")[1]?.slice(2)).toEqual(["log", 2]);
  for (const wrong of [["index"], ["log", "--if-active", "02"], ["log", "--request-id", "7"]])
    expect(await here("keys", "rotate", ...wrong)).toBe(1);
  expect(await here("keys", "rotate")).toBe(2);
  expect(asked("rotate")).toHaveLength(2);
});

test("request id: stays valid after a failure and can be passed again", async () => {
  const id = "0123456789abcdef0123456789abcdef";
  port.node.failure = new StrongroomError("NODE_HALTED");
  expect(await here("keys", "rotate", "log", "--request-id", id)).toBe(1);
  expect(err.join()).toMatch(/NODE_HALTED/);
  expect(asked("rotate")[0]?.[1]).toBe(id);
});

test("request id: an unknown result is requested again with the same id", async () => {
  port.node.failure = new StrongroomError("ADMIN_OUTCOME_UNKNOWN");
  expect(await here("keys", "rotate", "log")).toBe(1);
  const ids = asked("rotate").map(([, id]) => id);
  expect(new Set(ids).size).toBe(1);
  expect(err.join()).toContain(`--request-id ${String(ids[0])}`);
});

test("rewrap: without a flag, only tests the KEKs", async () => {
  expect(await json("keys", "rewrap")).toHaveProperty("keks.0.healthy", true);
  expect(port.node.calls).toEqual([]);
});

test("rewrap: a KEK that does not respond gives status 3, and is listed once", async () => {
  const [kek] = port.node.keyring().keks;
  const reason = `[KEK_UNAVAILABLE] ${kek?.id}: ECONNREFUSED`;
  port.node.probeKeks = async () => [{ ...(kek as KekInfo), healthy: false, reason }];
  expect(await here("keys", "rewrap")).toBe(3);
  expect(out[1]).toMatch(/^file:00112233 +file +FAILS: \[KEK_UNAVAILABLE\] ECONNREFUSED/);
});

test("status: lists a KEK that wraps keys but is not configured", async () => {
  const { keyring } = port.node;
  const info = keyring.call(port.node);
  const keys = info.keys.map((key) => ({ ...key, kekIds: [...key.kekIds, "gone:kek"] }));
  port.node.keyring = () => ({ ...info, keys });
  await here("keys", "status");
  const text = out.join("\n");
  expect(text).toMatch(/ storage .* A B /);
  expect(text).toMatch(/^B {2}gone:kek +- +wraps keys, but is not configured/m);
});

test("rewrap: add, remove, replace; no wrapped key is destroyed without --yes", {
  tags: "slow",
}, async () => {
  expect(await json("keys", "rewrap", "--add", "file:/b")).toHaveProperty("kekId");
  expect(await here("keys", "rewrap", "--remove", "file:a")).toBe(1);
  expect(err.join()).toMatch(/CONFIRMATION_MISSING/);
  expect(await here("keys", "rewrap", "--replace", "file:a", "--by", "file:/b")).toBe(1);
  expect(port.node.calls.map(([name]) => name)).toEqual(["addKek"]);
  expect(await here("keys", "rewrap", "--remove", "file:a", "--yes")).toBe(0);
  expect(await here("keys", "rewrap", "--replace", "file:a", "--by", "file:/b", "--yes")).toBe(0);
  expect(asked("replaceKek")[0]?.slice(2)).toEqual(["file:a", "file:/b"]);
  expect(await here("keys", "rewrap", "--replace", "file:a")).toBe(1);
  expect(await here("keys", "rewrap", "--add", "file:/b", "--remove", "file:a")).toBe(1);
});

test("fence, retire, skip: only with --yes", { tags: "slow" }, async () => {
  for (const words of [
    ["fence", "1"],
    ["retire", "1"],
    ["skip", "9", "--reason", "corrupted"],
  ]) {
    expect(await here("keys", ...words)).toBe(1);
    expect(err.join()).toMatch(/CONFIRMATION_MISSING.*--yes/);
    expect(await here("keys", ...words, "--yes")).toBe(0);
  }
  expect(port.node.calls.map(([name]) => name)).toEqual(["fence", "retire", "skip"]);
  expect(asked("skip")[0]?.slice(2)).toEqual([9, "corrupted"]);
  expect(out.at(-1)).toBe("the node is serving again");
  port.node.nodeState = { ...port.node.nodeState, state: "halted" };
  await here("keys", "skip", "9", "--reason", "corrupted", "--yes");
  expect(out.at(-1)).toMatch(/still halted: restart it/);
  for (const id of ["0", "1x", "4294967296"])
    expect(await here("keys", "retire", id, "--yes")).toBe(1);
});

test("proof: status 0 if clean, else 3; can be saved to a new file", async () => {
  const file = join(home, "proof.json");
  const proof = await json("keys", "proof", "1", "--out", file);
  expect(proof).toMatchObject({ clean: true, counted: [{ surface: "store segment", count: 0 }] });
  expect(JSON.parse(readFileSync(file, "utf8"))).toEqual(proof);
  expect(await here("keys", "proof", "1", "--out", file)).toBe(1);
  port.node.clean = false;
  expect(await here("keys", "proof", "1")).toBe(3);
  expect(out.join("\n")).toMatch(/NOT CLEAN/);
});

test("rewrite: start, change of speed while it runs, pause, resume, cancel", {
  tags: "slow",
}, async () => {
  await json("keys", "rewrite", "1");
  expect(asked("startRewrite")).toHaveLength(1);
  await json("keys", "rewrite", "1", "--throttle", "20mb");
  expect(asked("throttleRewrite")).toEqual([
    ["throttleRewrite", expect.any(String), 1, 20 * 2 ** 20],
  ]);
  for (const verb of ["pause", "resume", "cancel"]) await json("keys", "rewrite", "1", `--${verb}`);
  expect(asked("cancelRewrite")).toEqual([["cancelRewrite", expect.any(String), 1]]);
  expect(await here("keys", "rewrite", "1", "--pause", "--resume")).toBe(1);
  await json("keys", "rewrite", "0", "--throttle", "0");
  expect(asked("startRewrite")[1]).toEqual(["startRewrite", expect.any(String), 0, 0]);
});

test("rewrite --wait: shows progress, and ends with the rewrite", async () => {
  drawn = [""];
  const ended = here("keys", "rewrite", "1", "--wait");
  await expect.poll(() => port.node.rewriting?.state).toBe("running");
  const running = port.node.rewriting as NonNullable<typeof port.node.rewriting>;
  port.node.rewriting = { ...running, bytesDone: 500 };
  await expect.poll(() => drawn.join("")).toMatch(/\r\[#{15}\.{15}\] {2}50%/);
  port.node.rewriting = { ...running, bytesDone: 1000, state: "done" };
  expect(await ended).toBe(0);
  expect(out.join()).toMatch(/rewrite of key 1: done, 100 %/);
});

test("rewrite --wait: ends when corrupted data pauses the rewrite", async () => {
  const ended = here("keys", "rewrite", "1", "--wait");
  while (port.node.rewriting === null) await pause(5);
  port.node.rewriting = { ...port.node.rewriting, state: "paused" };
  expect(await ended).not.toBe(0);
  expect(out.join()).toContain("rewrite of key 1: paused");
});

test("resync: explains first, and repairs with --apply", async () => {
  await here("keys", "resync");
  expect(out).toEqual([expect.stringMatching(/^1\. /), expect.stringMatching(/--apply/)]);
  await here("keys", "resync", "--apply");
  expect(asked("resync")).toEqual([
    ["resync", expect.any(String), false],
    ["resync", expect.any(String), true],
  ]);
});

test("encryption: each step is one request; capability changes nothing", async () => {
  expect(await json("encryption", "capability")).toMatchObject({ encryptionCapable: true });
  expect(port.node.calls).toEqual([]);
  for (const step of ["bootstrap", "enable-storage", "enable-log"])
    expect(await json("encryption", step)).toHaveProperty("appliedIndex");
  expect(port.node.calls.map(([name]) => name)).toEqual([
    "bootstrap",
    "enableStorage",
    "enableLog",
  ]);
});

test("groups: a command runs in all groups by default, but a key id needs --group", async () => {
  Object.assign(port.node, { cluster: { groups: { own: 0, all: [{ group: 1 }] } } });
  const options = { url: port.url, tokenFile: tokenFile(port.folder) };
  const visited: unknown[] = [];
  const visit = async (_: CliContext, { group }: Record<string, unknown>) =>
    void visited.push(group);
  out = [];
  await expect(inNamedGroups(context(), options, visit)).rejects.toThrow("add --group");
  await inGroups(context(), options, visit);
  expect(visited).toEqual([0, 1]);
});
