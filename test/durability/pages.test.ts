// Goal: the pages of a deleted collection are deleted in the background, although the process is
// killed again and again. The other collections stay complete.
// Method: an independent program reads the directory after each kill. It reports a problem if a
// page is missing or belongs to no collection.
// @module-tag python

import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { pause } from "../../src/platform/testing/wait.ts";
import { python } from "../support/python.ts";
import { root, Server } from "../support/server.ts";

const perCommand = 2000;
/** More than the pages of the list that stays. */
const keptPages = 50;
const fields = 60_000;

/** Number of pages in the store. */
function pagesOf(server: Server): number {
  const reader = join(root, "test/security/decrypt.py");
  const args = [reader, server.kek, server.dataDir, "--quiet"];
  const { stderr } = spawnSync(python, args, { encoding: "utf8" });
  expect(stderr).toContain('"problems": 0');
  return Number(/"pages": (\d+)/.exec(stderr)?.[1]);
}

test("pages: those of deleted collections disappear despite repeated kills", async () => {
  const server = await new Server({ flags: ["--cache-bytes", "16mb"] }).start();
  const client = await server.client();
  for (let from = 0; from < fields; from += perCommand) {
    const pairs = Array.from({ length: perCommand }, (_, n) => [`field ${from + n}`, "v"]).flat();
    expect(await client.call("HSET", "large", ...pairs)).toBe(perCommand);
  }
  const items = Array.from({ length: perCommand }, (_, n) => `item ${n}`);
  await client.call("RPUSH", "kept", ...items);
  await client.call("SAVE");
  await client.call("DEL", "large");
  await server.kill();
  const counts = [pagesOf(server)];
  expect(counts[0]).toBeGreaterThan(keptPages * 10);
  for (
    let incarnation = 0;
    incarnation < 8 && (counts.at(-1) as number) > keptPages;
    incarnation++
  ) {
    await server.start();
    await pause(100 + incarnation * 300);
    // The first incarnations end before a flush.
    if (incarnation > 1) await (await server.client()).call("SAVE");
    await server.kill();
    counts.push(pagesOf(server));
  }
  expect(counts.at(-1), counts.join(" ")).toBeLessThan(keptPages);
  await server.start();
  const again = await server.client();
  expect(await again.call("LRANGE", "kept", "0", "-1")).toEqual(items);
  expect(await again.call("EXISTS", "large")).toBe(0);
  again.close();
  await server.stop();
});
