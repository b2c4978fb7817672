// Goal: clients receive the node's responses unchanged and its errors with their codes. The files
// of a killed node mean "not running".
// @module-tag slow

import { cpSync, mkdirSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { pause } from "../../platform/testing/wait.ts";
import { type AdminClient, connectAdmin, findNode } from "./client.ts";
import { removeRunFile, writeRunFile } from "./run-file.ts";
import { nodeStatus } from "./testing/double.ts";
import { disk, openTestPort, type TestPort } from "./testing/port.ts";

let port: TestPort;
let client: AdminClient;

beforeEach(async () => {
  port = await openTestPort();
  client = connectAdmin(findNode(disk, port.stateDir, port.directory));
});

afterEach(() => port.close());

const id = (digit: string): string => digit.repeat(32);

const errorOf = (promise: Promise<unknown>): Promise<StrongroomError> =>
  promise.then(
    () => new StrongroomError("CONFIG_INVALID", "no error"),
    (error) => error as StrongroomError,
  );
const codeOf = async (promise: Promise<unknown>) => (await errorOf(promise)).code;

async function all<T>(stream: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const one of stream) found.push(one);
  return found;
}

test("admin: clients receive the status unchanged", async () => {
  const { node } = port;
  await node.startRewrite("r", 1, 7);
  expect(await client.status()).toEqual({ node: nodeStatus, keyring: node.keyring() });
  expect(await client.getCapability()).toEqual(node.capability());
  expect((await client.getKeyHistory()).events).toEqual(node.history());
  expect((await client.probeKeks()).keks).toEqual(node.keyring().keks);
  for (const clean of [true, false]) {
    node.clean = clean;
    expect((await client.getProof({ keyId: 1 })).proof).toEqual(await node.proof(1));
  }
});

test("admin: every change is sent and answered with its request id", async () => {
  const { node } = port;
  const changes: [keyof AdminClient, object, unknown[]][] = [
    ["bootstrap", {}, ["bootstrap"]],
    ["enableStorageEnvelope", {}, ["enableStorage"]],
    ["enableLogEnvelope", {}, ["enableLog"]],
    ["rotateKey", { purpose: "log", ifActive: 2 }, ["rotate", "log", 2]],
    ["registerWriter", {}, ["registerWriter"]],
    ["addKek", { spec: "file:/new" }, ["addKek", "file:/new"]],
    ["removeKek", { kekId: "file:00112233" }, ["removeKek", "file:00112233"]],
    [
      "replaceKek",
      { kekId: "file:00112233", spec: "env:K" },
      ["replaceKek", "file:00112233", "env:K"],
    ],
    ["fenceKey", { keyId: 4 }, ["fence", 4]],
    ["retireKey", { keyId: 4 }, ["retire", 4]],
    ["skipEntry", { index: 9, reason: "a bad disk" }, ["skip", 9, "a bad disk"]],
  ];
  for (const [at, [method, given, [name, ...asked]]] of changes.entries()) {
    const requestId = at.toString(16).padStart(32, "0");
    const call = client[method] as (request: object) => Promise<unknown>;
    const index = node.index + 1;
    const done = await call({ ...given, requestId });
    expect(done).toMatchObject({ appliedIndex: index, changed: true, requestId });
    expect(node.calls.at(-1)).toEqual([name, requestId, ...asked]);
  }
  expect(await client.rotateKey({ purpose: "storage" })).toMatchObject({
    keyId: node.active.storage,
  });
  expect(await client.addKek({ spec: "env:K" })).toMatchObject({ kekId: "file:44556677" });
});

test("admin: a rewrite can be controlled and watched until its end", async () => {
  const { node } = port;
  const begun = await client.startRewrite({ keyId: 1, bytesPerSecond: 5000 });
  expect(begun.rewrite).toMatchObject({ keyId: 1, state: "running", bytesPerSecond: 5000 });
  const watched = all(client.watchRewrite({ keyId: 1 }));
  await client.throttleRewrite({ keyId: 1, bytesPerSecond: 0 });
  expect(node.calls.at(-1)).toEqual(["throttleRewrite", expect.any(String), 1, 0]);
  await pause(300);
  expect((await client.pauseRewrite({ keyId: 1 })).rewrite.state).toBe("paused");
  expect((await client.resumeRewrite({ keyId: 1 })).rewrite.state).toBe("running");
  expect((await client.cancelRewrite({ keyId: 1 })).rewrite.state).toBe("cancelled");
  expect((await watched).at(-1)?.rewrite.state).toBe("cancelled");
  await client.startRewrite({ keyId: 0 });
  expect(node.calls.at(-1)).toEqual(["startRewrite", expect.any(String), 0, 16 * 2 ** 20]);
  expect(await codeOf(all(client.watchRewrite({ keyId: 77 })))).toBe("ADMIN_REQUEST_INVALID");
});

test("admin: a verification reports its progress and its end", async () => {
  const step = { records: 1, entries: 0, bytes: 10, bytesTotal: 20, failures: 0, clean: false };
  const finding = { code: "CRYPTO_TAG_MISMATCH", place: "segment 4 at offset 4096" };
  port.node.progress = [
    { ...step, phase: "store", findings: [] },
    { ...step, phase: "done", failures: 1, findings: [finding] },
  ];
  expect(await all(client.verify({ bytesPerSecond: 123 }))).toEqual(port.node.progress);
  expect(port.node.calls.at(-1)).toEqual(["verify", 123]);
});

test("admin: only one verification runs, and it ends when its client disconnects", async () => {
  const { node } = port;
  const step = { records: 0, entries: 0, bytes: 0, bytesTotal: 0, failures: 0, clean: false };
  node.progress = Array.from({ length: 3 }, () => ({ ...step, phase: "store", findings: [] }));
  let release = () => {};
  node.gate = new Promise((resolve) => {
    release = resolve;
  });
  const abort = new AbortController();
  const first = errorOf(all(client.verify({ bytesPerSecond: 0 }, abort.signal)));
  await expect.poll(() => node.calls.length).toBe(1);
  expect(await codeOf(all(client.verify({ bytesPerSecond: 0 })))).toBe("ADMIN_BUSY");
  abort.abort();
  await first;
  release();
  await expect
    .poll(() => all(client.verify({ bytesPerSecond: 0 })).catch(() => []))
    .toHaveLength(3);
});

test("admin: resync explains, and repairs only on request", async () => {
  const steps = ["write the keyring file from the store"];
  expect(await client.resyncSidecar({ apply: false })).toMatchObject({ steps, done: false });
  expect(await client.resyncSidecar({ apply: true })).toMatchObject({
    steps,
    done: true,
    changed: true,
  });
});

test("admin: an error of the node keeps its code and detail", async () => {
  port.node.failure = new StrongroomError("NODE_HALTED", "entry 5; cause");
  const error = await errorOf(client.rotateKey({ purpose: "log" }));
  expect(error.code).toBe("NODE_HALTED");
  expect(error.message).toBe(port.node.failure.message);
});

test("admin: the text of an unexpected error is not sent", async () => {
  port.node.failure = new Error("holds a secret value");
  const error = await errorOf(client.rotateKey({ purpose: "log" }));
  expect(error.code).toBe("ADMIN_INTERNAL");
  expect(`${error.message}${JSON.stringify(error.cause)}`).not.toContain("secret value");
});

test("admin: invalid requests are refused before they reach the node", async () => {
  const asked = port.node.calls.length;
  for (const odd of ["", "A".repeat(32), id("g"), id("a").slice(1), `${id("a")}0`])
    if (odd !== "")
      expect(await codeOf(client.fenceKey({ keyId: 4, requestId: odd }))).toBe(
        "ADMIN_REQUEST_INVALID",
      );
  expect(await codeOf(client.rotateKey({ purpose: "index" }))).toBe("ADMIN_REQUEST_INVALID");
  expect(await codeOf(client.addKek({ spec: "" }))).toBe("ADMIN_REQUEST_INVALID");
  expect(await codeOf(client.addKek({ spec: "x".repeat(5000) }))).toBe("ADMIN_REQUEST_INVALID");
  expect(await codeOf(client.skipEntry({ index: 4, reason: "" }))).toBe("ADMIN_REQUEST_INVALID");
  expect(port.node.calls.length).toBe(asked);
});

test("admin: only the owner can read the run files, which are outside the data", () => {
  const { folder, directory } = port;
  expect(disk.list(folder)).toEqual(["admin.token", "node.json", "read.token"]);
  for (const name of disk.list(folder))
    expect(statSync(join(folder, name)).mode & 0o777).toBe(0o600);
  expect(statSync(folder).mode & 0o777).toBe(0o700);
  expect(disk.list(directory)).toEqual([]);
});

test("admin: the files of a killed node mean not running", async () => {
  const { directory, stateDir, folder } = port;
  const find = () => findNode(disk, stateDir, directory);
  await port.server.close();
  expect(await codeOf(client.status())).toBe("ADMIN_NOT_RUNNING");
  expect(await codeOf(client.rotateKey({ purpose: "log" }))).toBe("ADMIN_NOT_RUNNING");

  const outsider = createServer((_request, response) => response.end("hello"));
  await new Promise<void>((resolve) => outsider.listen(0, "127.0.0.1", resolve));
  const other = `http://127.0.0.1:${(outsider.address() as AddressInfo).port}`;
  writeRunFile(disk, folder, directory, { pid: process.pid, url: other });
  expect(await codeOf(connectAdmin(find()).status())).toBe("ADMIN_NOT_RUNNING");
  outsider.closeAllConnections();
  await new Promise((resolve) => outsider.close(resolve));

  writeFileSync(join(folder, "node.json"), "{");
  expect(find).toThrow(/ADMIN_NOT_RUNNING/);
  removeRunFile(disk, folder);
  expect(disk.list(folder)).toEqual(["read.token"]);
  expect(find).toThrow(/ADMIN_NOT_RUNNING/);
  expect(() => findNode(disk, stateDir, join(directory, "no"))).toThrow(/ADMIN_NOT_RUNNING/);
});

test("admin: a change without a response has an unknown result, not a failed one", async () => {
  port.node.gate = new Promise(() => {});
  const lost = errorOf(client.rotateKey({ purpose: "log", ifActive: 0, requestId: id("7") }));
  await expect.poll(() => port.node.calls.length).toBe(1);
  await port.server.close();
  const error = await lost;
  expect(error.code).toBe("ADMIN_OUTCOME_UNKNOWN");
  expect(error.message).toContain(id("7"));
});

test("admin: the token is only sent unencrypted to loopback addresses", async () => {
  for (const url of [
    "http://10.0.0.1:80",
    "https://127.0.0.1:1",
    "http://127.0.0.1.evil:80",
    "x",
  ]) {
    writeRunFile(disk, port.folder, port.directory, { pid: 1, url });
    expect(() => findNode(disk, port.stateDir, port.directory)).toThrow(/ADMIN_NOT_RUNNING/);
  }
  const token = port.token;
  expect(() => connectAdmin({ url: "http://example.org:80", token })).toThrow(/CONFIG_INVALID/);
  expect(() => connectAdmin({ url: "nothing", token })).toThrow(/CONFIG_INVALID/);
});

test("admin: no copy of the directory and no file in it can refer to a node", () => {
  const copy = `${port.directory}-copy`;
  mkdirSync(join(copy, "run"), { recursive: true });
  try {
    for (const name of disk.list(port.folder))
      cpSync(join(port.folder, name), join(copy, "run", name));
    expect(() => findNode(disk, port.stateDir, copy)).toThrow(/ADMIN_NOT_RUNNING/);
  } finally {
    rmSync(copy, { recursive: true });
  }
});

test("admin: the node is found through a link to its data directory", () => {
  const link = `${port.directory}-link`;
  symlinkSync(port.directory, link);
  try {
    expect(findNode(disk, port.stateDir, link).url).toBe(port.url);
  } finally {
    rmSync(link);
  }
});

test("admin: the read token permits only read-only methods", async () => {
  const { url, readToken, node } = port;
  const reader = connectAdmin({ url, token: readToken });
  expect((await reader.status()).node.nodeId).toBe("n1");
  expect((await reader.getKeyHistory()).events).toEqual(node.history());
  expect((await reader.getProof({ keyId: 1 })).proof).toEqual(await node.proof(1));
  await all(reader.verify({ bytesPerSecond: 0 }));
  const asked = node.calls.length;
  const changes = [
    "bootstrap",
    "enableStorageEnvelope",
    "enableLogEnvelope",
    "registerWriter",
    "checkpoint",
    "acknowledgeAlarm",
  ] as const;
  for (const name of changes) expect(await codeOf(reader[name]()), name).toBe("ADMIN_READ_ONLY");
  for (const call of [
    reader.rotateKey({ purpose: "storage" }),
    reader.addKek({ spec: "file:/new" }),
    reader.removeKek({ kekId: "file:00112233" }),
    reader.replaceKek({ kekId: "file:00112233", spec: "env:K" }),
    reader.fenceKey({ keyId: 1 }),
    reader.retireKey({ keyId: 1 }),
    reader.skipEntry({ index: 1, reason: "x" }),
    reader.resyncSidecar({ apply: false }),
    reader.startRewrite({ keyId: 1 }),
    reader.pauseRewrite({ keyId: 1 }),
    reader.resumeRewrite({ keyId: 1 }),
    reader.throttleRewrite({ keyId: 1, bytesPerSecond: 1 }),
    reader.cancelRewrite({ keyId: 1 }),
    reader.getCapability(),
    reader.probeKeks(),
  ])
    expect(await codeOf(call)).toBe("ADMIN_READ_ONLY");
  expect(node.calls.length).toBe(asked);
});

test("admin: the backup or a KEK is left out only if the operator asks for that", async () => {
  using remove = vi.spyOn(port.node.keys, "removeKek");
  using replace = vi.spyOn(port.node.keys, "replaceKek");
  using rotate = vi.spyOn(port.node.keys, "rotate");
  const request = expect.any(String);
  for (const ignoreBackup of [false, true]) {
    await client.removeKek({ kekId: "a", ignoreBackup });
    await client.replaceKek({ kekId: "a", spec: "b", ignoreBackup });
    expect(remove).toHaveBeenLastCalledWith(request, "a", ignoreBackup);
    expect(replace).toHaveBeenLastCalledWith(request, "a", "b", ignoreBackup);
  }
  await client.rotateKey({ purpose: "log", ifActive: 2, withoutKekIds: ["a"] });
  expect(rotate).toHaveBeenCalledWith(request, "log", 2, ["a"]);
});
