// Goal: a node that cannot reach etcd at startup keeps retrying, and then reports what is wrong.
import { expect, test } from "vitest";
import { freePort, Server } from "../support/server.ts";

test("without etcd: the start ends with an error that explains it", async () => {
  const url = `http://127.0.0.1:${await freePort()}`;
  const flags = ["--etcd", url];
  const { status, output } = await (await new Server({ flags }).spawn()).ended;
  expect([status, output]).toEqual([1, expect.stringContaining("[LOG_UNREACHABLE]")]);
  expect(output).toContain("waiting for etcd");
  expect(output).toContain(`(${url}: connect ECONNREFUSED`);
});

test.for([["--etcd-ca"], ["--etcd-cert", "--etcd-key"]])(
  "without etcd: a file that is no certificate is refused at once: %s",
  async (names) => {
    const files = names.flatMap((name) => [name, import.meta.filename]);
    if (names.length > 1) files.push("--etcd-ca", "src/servers/admin/testdata/ca.pem");
    const flags = ["--etcd", "https://127.0.0.1:1", ...files];
    const { output } = await (await new Server({ flags }).spawn()).ended;
    expect(output).toMatch(/\[CONFIG_INVALID\].*etcd-ca, etcd-cert or etcd-key/);
  },
);
