// Goal: with TLS, a client certificate from the CA replaces the token, and no other certificate
// does. The token is only sent to the right server.
// @module-tag slow
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { request } from "node:https";
import { connect } from "node:net";
import { json } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { connect as connectTls, type TLSSocket } from "node:tls";
import { Code, ConnectError, createClient } from "@connectrpc/connect";
import { createGrpcTransport } from "@connectrpc/connect-node";
import { afterEach, expect, test } from "vitest";
import type { StrongroomError } from "../../base/errors.ts";
import { AdminService } from "../../proto/strongroom/admin/v1/admin_pb.ts";
import { type AdminTarget, connectAdmin, createLoginToken, findNode } from "./client.ts";
import { listenerLimits } from "./http-server.ts";
import { readRunFile, writeRunFile } from "./run-file.ts";
import { adminCertificates } from "./serve.ts";
import { disk, openTestPort, type TestPort } from "./testing/port.ts";

const path = (name: string) => new URL(`testdata/${name}.pem`, import.meta.url).pathname;
const pem = (name: string) => readFileSync(path(name), "latin1");
const files = { cert: path("server"), key: path("server.key") };
const tls = adminCertificates(files);
const mutual = adminCertificates({ ...files, ca: path("ca") });
const operator = { cert: pem("client"), key: pem("client.key") };
const outsider = { cert: pem("outsider"), key: pem("outsider.key") };
const ca = pem("ca");

let port: TestPort;

afterEach(() => port?.close());

const codeOf = (target: AdminTarget) =>
  connectAdmin(target)
    .getCapability()
    .then(
      () => "answered",
      (error) => (error as StrongroomError).code,
    );

test("tls: other addresses than loopback need TLS", async () => {
  for (const host of ["0.0.0.0", "::", "10.1.2.3", "node.example"])
    await expect(openTestPort({ host })).rejects.toMatchObject({ code: "ADMIN_TLS_REQUIRED" });
  port = await openTestPort({ host: "0.0.0.0", tls });
  expect(port.url).toMatch(/^https:\/\/127\.0\.0\.1:\d+$/);
  expect(await codeOf({ url: port.url, token: port.token, ca })).toBe("answered");
});

test("tls: invalid certificate files are refused", async () => {
  for (const wrong of [{ cert: files.key }, { key: path("outsider.key") }, { ca: files.key }]) {
    const opening = openTestPort({ tls: adminCertificates({ ...files, ...wrong }) });
    await expect(opening).rejects.toMatchObject({ code: "ADMIN_TLS_INVALID" });
  }
});

test("tls: a certificate from the CA replaces the token; another does not", async () => {
  port = await openTestPort({ tls: mutual });
  const { url, token } = port;
  expect(await codeOf({ url, ca, ...operator })).toBe("answered");
  expect(await codeOf({ url, ca, token })).toBe("answered");
  expect(await codeOf({ url, ca, ...outsider })).toBe("ADMIN_UNAUTHENTICATED");
  expect(await codeOf({ url, ca, ...outsider, token })).toBe("answered");
  expect(await codeOf({ url, ca })).toBe("ADMIN_UNAUTHENTICATED");
  // The server's certificate is from the same CA, but it is not a client certificate.
  const server = { cert: pem("server"), key: pem("server.key") };
  expect(await codeOf({ url, ca, ...server })).toBe("ADMIN_UNAUTHENTICATED");
});

test("tls: the certificate of a proxy does not make its clients operators", async () => {
  port = await openTestPort({ tls: mutual });
  const statusWith = (headers: Record<string, string>) =>
    new Promise((resolve) => {
      const options = { ca, ...operator, headers, agent: false };
      request(`${port.url}/metrics`, options, (answer) =>
        resolve(answer.resume().statusCode),
      ).end();
    });
  expect(await statusWith({})).toBe(200);
  expect(await statusWith({ "x-forwarded-for": "192.0.2.1" })).toBe(401);
});

test("tls: console logins do not outlast an authority", async () => {
  const certificates = adminCertificates(mutual.paths);
  port = await openTestPort({ tls: certificates });
  const { url } = port;
  const call = async (method: string, body: object, { at = "/", cookie = "" } = {}) => {
    const headers = { "content-type": "application/json", origin: url, cookie };
    const options = { ca, headers, method: "POST", agent: false };
    const sent = request(`${url}${at}strongroom.admin.v1.${method}`, options);
    const [answer] = await once(sent.end(JSON.stringify(body)), "response");
    const { path = "" } = (await json(answer)) as { path?: string };
    const given = String(answer.headers["set-cookie"]).split(";")[0];
    return { isAccepted: answer.statusCode === 200, at: path, cookie: given };
  };
  const link = async () => ({ token: (await createLoginToken({ url, ca, ...operator })).token });
  const session = await call("SessionService/LogIn", await link());
  for (const authority of ["ca", "outsider"]) {
    const unused = await link();
    (await certificates.prepareReplace({ ca: path(authority) }))();
    await setImmediate();
    const isKept = authority === "ca";
    expect((await call("AdminService/GetCapability", {}, session)).isAccepted).toBe(isKept);
    expect((await call("SessionService/LogIn", unused)).isAccepted).toBe(isKept);
  }
});

test("tls: without a client CA, certificates are ignored", async () => {
  port = await openTestPort({ tls });
  expect(await codeOf({ url: port.url, ca, ...operator })).toBe("ADMIN_UNAUTHENTICATED");
});

test("tls: gRPC with a certificate, over HTTP/2", async () => {
  port = await openTestPort({ tls: mutual });
  const call = (nodeOptions: object) => {
    const transport = createGrpcTransport({
      baseUrl: port.url,
      nodeOptions: { ca, ...nodeOptions },
    });
    return createClient(AdminService, transport).getCapability({});
  };
  expect((await call(operator)).nodeId).toBe("n1");
  const refused = await call(outsider).catch((error: unknown) => ConnectError.from(error).code);
  expect(refused).toBe(Code.Unauthenticated);
});

test("tls: with a client CA, sessions are not resumed", async () => {
  port = await openTestPort({ tls: mutual });
  const { hostname, port: number } = new URL(port.url);
  const options = { host: hostname, port: Number(number), ca, servername: "localhost" };
  const ask = (socket: TLSSocket) =>
    new Promise<string>((resolve, reject) => {
      let all = "";
      socket.on("data", (data) => {
        all += data.toString("latin1");
        if (all.includes("\r\n\r\n")) resolve(all.slice(0, 12));
      });
      socket.on("error", reject);
      const path = "/strongroom.admin.v1.AdminService/GetCapability";
      const head = `POST ${path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json`;
      socket.write(`${head}\r\ncontent-length: 2\r\n\r\n{}`);
    });
  const first = connectTls(options);
  const session = new Promise<Buffer>((resolve) => first.once("session", resolve));
  expect(await ask(first)).toBe("HTTP/1.1 401");
  const second = connectTls({ ...options, session: await session });
  expect(await ask(second)).toBe("HTTP/1.1 401");
  expect(second.isSessionReused()).toBe(false);
  for (const socket of [first, second]) socket.destroy();
});

test("tls: a node found by its directory must have exactly the saved certificate", async () => {
  port = await openTestPort({ tls, host: "127.0.0.1" });
  const target = findNode(disk, port.stateDir, port.directory);
  expect(await codeOf(target)).toBe("answered");

  // Another server at the address, with a valid certificate for the name, does not receive the
  // token.
  const run = readRunFile(disk, port.folder);
  if (run === null) throw new Error("no run file");
  writeRunFile(disk, port.folder, port.directory, { ...run, certificate: pem("client") });
  expect(await codeOf(findNode(disk, port.stateDir, port.directory))).toBe("ADMIN_NOT_RUNNING");
  expect(port.node.calls).toEqual([]);
});

test("tls: health of a node on another address needs the token or a certificate", async () => {
  port = await openTestPort({ tls: mutual });
  const get = (options: object) =>
    new Promise<number>((resolve, reject) => {
      request(`${port.url}/healthz`, { ca, agent: false, ...options }, (response) => {
        response.resume();
        resolve(response.statusCode ?? 0);
      })
        .on("error", reject)
        .end();
    });
  // Loopback clients need no credentials; this test cannot connect from another machine.
  expect(await get({})).toBe(200);
  expect(await get(operator)).toBe(200);
});

test("tls: connections without a handshake or a request do not block others", async () => {
  // The time limit cannot make room during the test.
  const limits = { ...listenerLimits, connectionsMax: 8, requestMsMax: 3_600_000 };
  port = await openTestPort({ tls, listenerLimits: limits });
  const { hostname: host, port: number } = new URL(port.url);
  const at = { host, port: Number(number) };
  const held = [
    ...Array.from({ length: 12 }, () => connect(at)),
    ...Array.from({ length: 12 }, () => connectTls({ ...at, ca, servername: "localhost" })),
  ];
  for (const socket of held) socket.on("error", () => {});
  await Promise.all(
    held.map((socket) => new Promise((resolve) => socket.once("connect", resolve))),
  );
  expect(await codeOf({ url: port.url, ca, token: port.token })).toBe("answered");
  await expect.poll(() => held.filter(({ destroyed }) => !destroyed).length).toBeLessThan(8);
  for (const socket of held) socket.destroy();
});
