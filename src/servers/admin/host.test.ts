// Goal: a web page whose host name points to this machine (DNS rebinding) cannot read the admin
// port.

import { readFileSync } from "node:fs";
import { request } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { afterEach, beforeEach, expect, test } from "vitest";
import { hostCheck } from "./host.ts";
import { openTestPort, type TestPort } from "./testing/port.ts";

let port: TestPort;

beforeEach(async () => {
  port = await openTestPort();
});

afterEach(() => port.close());

function statusOf(path: string, headers: Record<string, string>): Promise<number> {
  return new Promise((resolve, reject) => {
    const asked = request(`${port.url}${path}`, { headers, agent: false }, (response) => {
      response.resume();
      resolve(response.statusCode ?? 0);
    });
    asked.on("error", reject).end();
  });
}

test("host: requests with a foreign host name are refused", async () => {
  const authorization = `Bearer ${port.token}`;
  const method = "/strongroom.admin.v1.AdminService/GetStatus";
  for (const path of ["/metrics", "/readyz", "/healthz", method, "/"])
    for (const host of ["rebound.example", "rebound.example:6381", "127.0.0.1.example"])
      expect(await statusOf(path, { host, authorization }), `${path} ${host}`).toBe(403);
  expect(await statusOf("/metrics", { host: "localhost:1" })).toBe(200);
});

test("host: the same over HTTP/2", async () => {
  for (const [authority, status] of [
    ["rebound.example", 403],
    ["127.0.0.1:1", 200],
  ] as const) {
    const session = connectHttp2(port.url);
    session.on("error", () => {});
    const stream = session.request({ ":path": "/metrics", ":authority": authority });
    stream.on("error", () => {}).resume();
    const response = await new Promise((resolve) =>
      stream.on("response", (headers) => resolve(headers[":status"])),
    );
    session.close();
    expect(response).toBe(status);
  }
});

test("host: addresses, localhost, configured and certificate names are accepted", () => {
  const certificate = readFileSync("src/servers/admin/testdata/server.pem");
  const plain = hostCheck({ host: "vault.internal" });
  for (const own of [
    "127.0.0.1",
    "10.1.2.3:80",
    "[::1]:6381",
    "[::1]",
    "LOCALHOST",
    "vault.internal",
  ])
    expect(plain(own), own).toBe(true);
  for (const odd of [
    "evil.example",
    "localhost.evil.example",
    "[x]",
    "a b",
    "::1:x",
    "2130706433",
    "",
  ])
    expect(plain(odd), odd).toBe(false);
  expect(plain(undefined)).toBe(true);
  const named = hostCheck({ host: "0.0.0.0", certificate });
  expect([named("localhost"), named("evil.example")]).toEqual([true, false]);
});
