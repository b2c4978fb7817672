// Goal: a node that cannot reach etcd at its start keeps trying, and then says what is wrong.
import { expect, test } from "vitest";
import { freePort, Server } from "../support/server.ts";

test("without etcd: the start ends with an error that explains it", async () => {
  const flags = ["--etcd", `http://127.0.0.1:${await freePort()}`];
  const { status, output } = await (await new Server({ flags }).spawn()).ended;
  expect([status, output]).toEqual([1, expect.stringContaining("[LOG_UNREACHABLE]")]);
});
