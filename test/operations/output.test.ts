// Goal: a full disk under a node's output neither keeps the node from starting nor stops it.
// Other commands report that they cannot print.

import { expect, test } from "vitest";
import { pause } from "../../src/platform/testing/wait.ts";
import { commandOf } from "../support/program.ts";
import { Process, Server } from "../support/server.ts";

test("availability: a node whose output cannot be written starts, serves and stops", async () => {
  const prefix = ["sh", "-c", 'exec "$@" >/dev/full 2>/dev/full', "sh"];
  const server = await new Server({ prefix }).start();
  for (let n = 0; n < 3; n++) {
    // The node logs that it read its configuration.
    server.process?.signal("SIGHUP");
    await pause(300);
  }
  const client = await server.client();
  expect(await client.call("SET", "a", "b")).toBe("OK");
  client.close();
  expect((await server.stop()).status).toBe(0);
});

test("output: a command that cannot print says so, and does not report a bug", async () => {
  const argv = ["sh", "-c", 'exec "$@" >/dev/full', "sh", ...commandOf(["--help"])];
  const output = expect.stringMatching(/^\[OUTPUT_FAILED\].*ENOSPC/);
  expect(await new Process(argv).ended).toEqual({ status: 1, output });
});
