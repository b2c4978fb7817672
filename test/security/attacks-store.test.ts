// Goal: an attacker who can write the store's files but has no key cannot make a node return an old
// version of a value, a deleted key or a forged value. The node may refuse to start or to read.
// Method: run a node as its own process, and change its segments (with correct checksums) while it
// is stopped and while it serves. The test removes the outer layer, on which integrity must not
// depend.

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { pause } from "../../src/platform/testing/wait.ts";
import {
  areVersions,
  type Frame,
  framesOf,
  isPut,
  withBody,
} from "../../src/storage/store/testing/frames.ts";
import { innerFiles, withOuterLayer } from "../../src/storage/store/testing/outer-layer.ts";
import { inClear } from "../support/in-clear.ts";
import { filesBelow } from "../support/inner-files.ts";
import { ServerError } from "../support/resp.ts";
import { Server } from "../support/server.ts";

interface Placed extends Frame {
  readonly path: string;
  readonly server: Server;
}

/** The tests write short values. The record in which the node notes its start is longer. */
const bodyBytesMax = 150;

/** The put records of clients in all segments, in the order in which they were written. */
function puts(server: Server): Placed[] {
  const folder = join(server.dataDir, "store");
  const names = readdirSync(folder).filter((name) => name.endsWith(".segment"));
  const files = innerFiles(filesBelow(server.dataDir), [readFileSync(server.kek)]);
  return names.sort().flatMap((name) => {
    const path = join(folder, name);
    return framesOf(files.get(path) as Buffer)
      .filter((frame) => isPut(frame) && frame.body.length <= bodyBytesMax)
      .map((frame) => ({ ...frame, path, server }));
  });
}

/**
 * Overwrites a record with another one of the same length, in place, so that open files see the
 * change.
 */
function copyOver(from: Frame, to: Placed): void {
  const files = filesBelow(to.server.dataDir);
  const keks = [readFileSync(to.server.kek)];
  const file = innerFiles(files, keks).get(to.path) as Buffer;
  withBody(Number(/(\d+)\.segment$/.exec(to.path)?.[1]), to, from.body).copy(file, to.offset);
  writeFileSync(to.path, withOuterLayer(files, to.path, file, keks));
}

/** Replaces all later versions of each key that have the same length by its oldest version. */
function putBackOldest(server: Server): void {
  const all = puts(server);
  let replaced = 0;
  for (const [n, to] of all.entries()) {
    const from = all.slice(0, n).find((one) => areVersions(one, to));
    if (from === undefined) continue;
    copyOver(from, to);
    replaced++;
  }
  expect(replaced).toBeGreaterThan(0);
}

/** Runs each command and flushes its changes to the store before the next one. */
async function write(server: Server, ...commands: string[][]): Promise<void> {
  const client = await server.client();
  for (const command of commands) {
    await client.call(...command);
    await client.call("SAVE");
  }
  client.close();
}

/** Sends several GETs together. Returns a value, null or "refused" for each. */
async function read(server: Server, ...names: string[]): Promise<unknown[]> {
  const client = await server.client();
  const replies = await Promise.all(client.sendAll(names.map((name) => ["GET", name])));
  client.close();
  return replies.map((reply) => {
    if (!(reply instanceof ServerError)) return reply;
    expect(reply.message).toContain("STORE_RECORD_DAMAGED");
    return "refused";
  });
}

const balances = [
  ["SET", "balance", "900"],
  ["SET", "balance", "005"],
  ["SET", "other", "abc"],
];

test("rollback: an old version in place of a newer one is refused after a restart", async () => {
  const server = await new Server().start();
  await write(server, ...balances);
  await server.stop();
  putBackOldest(server);
  const { status, output } = await server.run("verify", "--kek", server.spec);
  expect(status).not.toBe(0);
  expect(output).toContain("0000000001.segment");
  await server.start();
  expect(await read(server, "balance", "other", "balance")).toEqual(["refused", "abc", "refused"]);
  await server.stop();
});

test("rollback: an old version in place of a newer one is refused by a running node", async () => {
  // Otherwise the node might have cached the right version before the file is changed.
  const server = await new Server({ flags: ["--cache-warmup", "off"] }).start();
  await write(server, ...balances);
  await server.stop();
  await server.start();
  putBackOldest(server);
  expect(await read(server, "balance")).toEqual(["refused"]);
  expect(await read(server, "balance", "other")).toEqual(["refused", "abc"]);
  await server.stop();
});

test("rollback: a record from another segment, and one of a deleted key, is refused", async () => {
  const server = await new Server().start();
  await write(server, ["SET", "a", "old"], ["SET", "gone", "was"], ["DEL", "gone"]);
  await server.stop();
  await server.start();
  await write(server, ["SET", "a", "new"], ["SET", "kept", "now"]);
  await server.stop();
  const all = puts(server);
  const old = all[0];
  const newer = all.findLast((one) => areVersions(one, all[0]!))!;
  expect(newer.path).not.toBe(old.path);
  copyOver(old, newer);
  copyOver(all[1], all.at(-1) as Placed);
  await server.start();
  expect(await read(server, "a", "gone", "kept")).toEqual(["refused", null, "refused"]);
  await server.stop();
});

test("integrity: a migration does not encrypt a forged plaintext value", async () => {
  const server = new Server({ flags: inClear });
  await server.start();
  await write(server, ["SET", "balance", "100"]);
  const run = async (...step: [string, ...string[]]) => (await server.run(...step)).output;
  expect(await run("encryption", "bootstrap")).toContain("the first keys were created");
  await server.stop();
  const [put] = puts(server) as [Placed];
  const body = Buffer.from(put.body);
  body.write("999", body.indexOf("100"));
  copyOver({ ...put, body }, put);
  await server.start();
  expect(await run("encryption", "enable-storage")).toContain("the store is encrypted");
  await run("keys", "rewrite", "0");
  while (server.process?.output.includes("rewrite-damaged") === false) await pause(100);
  expect(await run("encryption", "enable-log")).toContain("CONTROL_CUTOVER_ORDER");
  await server.stop();
  expect(puts(server).map(({ path }) => path)).toEqual([put.path]);
  server.flags = ["--encryption", "migrate"];
  copyOver(put, put);
  await server.start();
  expect(await read(server, "balance")).toEqual(["100"]);
  expect(await run("keys", "rewrite", "0", "--wait")).toContain("100 %");
  expect(await run("encryption", "enable-log")).toContain("the log is encrypted");
  await server.stop();
});
