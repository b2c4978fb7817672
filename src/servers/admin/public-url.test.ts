// Goal: the console works at the public URL, and a proxy opens nothing else.
// Method: send a real port the requests that proxies make of a browser's, and of an attacker's.
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import type { AuditEvent } from "../../audit/event.ts";
import { connectAdmin, createLoginToken } from "./client.ts";
import { sessionLimits } from "./console/sessions.ts";
import { parsePublicUrl } from "./public-url.ts";
import { openTestPort } from "./testing/port.ts";

const origin = "https://ops.example.test";
const host = "ops.example.test";
const logIn = "strongroom.admin.v1.SessionService/LogIn";
const getStatus = "strongroom.admin.v1.AdminService/GetStatus";

async function begin(url: string | null = `${origin}/db`) {
  const audit: AuditEvent[] = [];
  const publicUrl = url === null ? undefined : parsePublicUrl(url);
  const port = await openTestPort({ publicUrl, audit: { note: (event) => audit.push(event) } });
  onTestFinished(() => port.close());
  const send = async (path: string, given: object, body?: object) => {
    const method = body === undefined ? "GET" : "POST";
    const headers = { "content-type": "application/json", ...given };
    const sent = request(port.url + path, { method, headers, agent: false });
    const [response] = (await once(sent.end(JSON.stringify(body)), "response")) as [
      IncomingMessage,
    ];
    const cookie = response.headers["set-cookie"]?.[0] ?? "";
    return { status: response.statusCode, cookie, body: await text(response) };
  };
  return { port, audit, send };
}

test.each([
  ["keeps the host and the path", { host }, "/db/"],
  ["adds the port to the host", { host: `${host}:443` }, "/db/"],
  ["replaces the host and removes the path", {}, "/"],
])("public URL: a session works through a proxy that %s", async (_, proxied, root) => {
  const { port, send } = await begin();
  const { token, publicUrl } = await createLoginToken(port);
  expect(publicUrl).toBe(`${origin}/db/`);
  const login = await send(root + logIn, { ...proxied, origin }, { token });
  const { path } = JSON.parse(login.body);
  expect(path).toMatch(/^\/db\/session\/\w+\/$/);
  const [cookie, ...attributes] = login.cookie.split("; ");
  expect(attributes).toEqual([`Path=${path}`, "HttpOnly", "SameSite=Strict", "Secure"]);
  const statusFrom = async (from: object) =>
    (await send(path.replace("/db/", root) + getStatus, { ...proxied, cookie, ...from }, {}))
      .status;
  expect(await statusFrom({ origin })).toBe(200);
  expect(await statusFrom({})).toBe(401);
  for (const other of [`http://${host}`, `http://${host}:443`, `${origin}:8443`, "null"])
    expect(await statusFrom({ origin: other }), other).toBe(403);
});

test("public URL: forwarding headers do not make another host or origin acceptable", async () => {
  const { send } = await begin();
  const forged = { "x-forwarded-host": "evil.test", "x-forwarded-proto": "https" };
  const rebound = await send("/db/", { host: "evil.test", "x-forwarded-host": host });
  expect(rebound.body).toContain("ADMIN_HOST_REFUSED");
  const foreign = await send(`/db/${logIn}`, { ...forged, origin: "https://evil.test" }, {});
  expect(foreign.body).toContain("ADMIN_ORIGIN_REFUSED");
});

test("public URL: a proxy on the loopback does not expose the metrics", async () => {
  const { port, send } = await begin();
  for (const path of ["/metrics", "/db/metrics", "/db/readyz"])
    expect((await send(path, {})).status).toBe(401);
  const authorization = `Bearer ${port.readToken}`;
  expect((await send("/db/metrics", { authorization })).status).toBe(200);
  const unaware = await begin(null);
  expect((await unaware.send("/metrics", {})).status).toBe(200);
  expect((await unaware.send("/metrics", { "x-forwarded-for": "192.0.2.1" })).status).toBe(401);
});

test("public URL: wrong passwords block only the client that the proxy names", async () => {
  const { audit, send } = await begin();
  const attempt = async (from: string) =>
    (await send(`/db/${logIn}`, { origin, "x-forwarded-for": from }, { user: "ann" })).body;
  for (let n = 0; n < sessionLimits.failuresMax; n++) await attempt(`10.0.0.${n}, 192.0.2.1`);
  expect(await attempt("192.0.2.1")).toContain("CONSOLE_LOGIN_LIMIT");
  expect(await attempt("192.0.2.2")).toContain("CONSOLE_LOGIN_REFUSED");
  await attempt("fe80::1%text");
  expect(audit.slice(-2).map(({ from }) => from)).toEqual(["192.0.2.2 via 127.0.0.1", "127.0.0.1"]);
});

test("public URL: the port and its commands still work directly, also below the path", async () => {
  const { port, send } = await begin();
  const { token } = await createLoginToken(port);
  const { cookie } = await send(`/db/${logIn}`, { origin: port.url }, { token });
  expect(cookie).toMatch(/SameSite=Strict$/);
  for (const url of [port.url, `${port.url}/db`])
    await connectAdmin({ url, token: port.token }).getCapability();
});

test.each([
  ...["ops.example.test", "http://ops.example.test", "https://me:pw@ops.test", "https://*.test"],
  ...['https://a.test/"><', "https://a.test/a;b", "https://a.test/../a", "https://a.test/?a"],
  "https://a.test/session",
])("public URL: %s is refused", (url) => {
  expect(() => parsePublicUrl(url)).toThrow("CONFIG_INVALID");
});
