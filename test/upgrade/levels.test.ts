// Goal: this build applies the log of each feature level that it supports with the same result as
// the build that wrote it. If this fails, the change needs a new level. Before the first release,
// run `npm run level:record` instead.
// Method: a stored log of random commands, scripts and writes to queues, and its digests.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { thisBuild } from "../../src/base/feature-level.ts";
import { Server } from "../support/server.ts";
import { pathOf, serve, unpack } from "./stored-log.ts";

const { levelMin, levelMax } = thisBuild;
const levels = Array.from({ length: levelMax - levelMin + 1 }, (_, n) => levelMin + n);

test.each(levels)("levels: the stored log of level %i gives the same data", async (level) => {
  const { digest, state, disk } = unpack(readFileSync(pathOf(level)));
  const { node, digests, close } = await serve(disk);
  expect(node.status()).toMatchObject({ state: "serving", featureLevel: level });
  expect(digest).not.toMatch(/^0+$/);
  expect(await digests()).toEqual({ digest, state });
  await close();
});

test("levels: upgrade shows the levels of a node, and is safe to repeat", async () => {
  const server = await new Server().start();
  await server.run("upgrade");
  const { status, output } = await server.run("upgrade");
  expect(status).toBe(0);
  expect(output).toContain(`level ${levelMax} is the newest one`);
  await server.stop();
});
