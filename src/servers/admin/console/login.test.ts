// Goal: only the console's own page can use a session, and only within the rights of its login.
// Method: send the requests of a browser, and those of an attacker, to a real port.
// @module-tag slow

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { AuditEvent } from "../../../audit/event.ts";
import { StrongroomError } from "../../../base/errors.ts";
import { until } from "../../../platform/testing/wait.ts";
import type { QueueOperations } from "../../../replica/api/queue-api.ts";
import { createLoginToken } from "../client.ts";
import { mutationLimits } from "../mutations.ts";
import { openTestPort, type TestPort } from "../testing/port.ts";

let port: TestPort;
let audit: AuditEvent[];

beforeEach(async () => {
  audit = [];
  port = await openTestPort({ audit: { note: (event) => audit.push(event) } });
});
afterEach(() => port.close());

class Browser {
  path = "/";
  cookie = "";
  attributes = "";

  /** @returns the code of the error, or "ok". */
  async call(method: string, body: object = {}, headers: object = { origin: port.url }) {
    const service = /^(Log|GetSession|CreateLogin)/.test(method) ? "Session" : "Admin";
    const url = `${port.url}${this.path}strongroom.admin.v1.${service}Service/${method}`;
    const response = await fetch(url, {
      method: "POST",
      headers: { "content-type": "application/json", cookie: this.cookie, ...headers },
      body: JSON.stringify(body),
    });
    const answer = (await response.json()) as { path?: string; message?: string };
    const [, cookie, attributes] = /(.*?); (.*)/.exec(response.headers.getSetCookie()[0]) ?? [];
    if (method === "LogIn" && cookie !== undefined)
      Object.assign(this, { cookie, attributes, path: answer.path });
    return response.ok ? "ok" : /\w+/.exec(answer.message ?? "")?.[0];
  }
}

async function operator(): Promise<Browser> {
  const browser = new Browser();
  const { token } = await createLoginToken(port);
  expect(await browser.call("LogIn", { token })).toBe("ok");
  return browser;
}

const rotation = { purpose: "storage" };

test("login: a session needs its cookie, its path and the origin of the port", async () => {
  const own = await operator();
  const other = await operator();
  expect(own.attributes).toBe(`Path=${own.path}; HttpOnly; SameSite=Strict`);
  for (const origin of ["http://127.0.0.1:1", "http://127.0.0.1", "https://example.org", "null"])
    expect(await own.call("RotateKey", rotation, { origin })).toBe("ADMIN_ORIGIN_REFUSED");
  expect(await own.call("RotateKey", rotation, {})).toBe("ADMIN_UNAUTHENTICATED");
  for (const stolen of [{ path: own.path }, { cookie: own.cookie }] as object[])
    for (const thief of [new Browser(), other].map((one) => Object.assign(new Browser(), one)))
      expect(await Object.assign(thief, stolen).call("GetStatus")).toBe("ADMIN_UNAUTHENTICATED");
  expect(port.node.calls).toEqual([]);
  expect(await own.call("RotateKey", rotation)).toBe("ok");
  expect(await own.call("CreateLoginToken")).toBe("ADMIN_NOT_PERMITTED");
  expect(await own.call("LogOut")).toBe("ok");
  expect(await own.call("GetStatus")).toBe("ADMIN_UNAUTHENTICATED");
});

test("login: only an operator can become a user without a password", async () => {
  const request = { user: "default", password: "any" };
  expect(await new Browser().call("LogIn", request)).toBe("CONSOLE_LOGIN_REFUSED");
  const reader = { authorization: `Bearer ${port.readToken}` };
  expect(await new Browser().call("LogIn", request, reader)).toBe("CONSOLE_LOGIN_REFUSED");
  expect(await new Browser().call("CreateLoginToken", {}, reader)).toBe("ADMIN_READ_ONLY");
  const own = await operator();
  expect(await own.call("LogIn", request)).toBe("ok");
  await own.call("RotateKey", rotation);
  expect(audit.at(-1)).toMatchObject({ what: "RotateKey", who: "console", user: "default" });
});

test("login: the rules of this moment decide, and none permits a change of keys", async () => {
  const { users } = port.node.engine;
  await users.set("ann", ["on", ">secret", "~*", "+@read"]);
  const ann = new Browser();
  expect(await ann.call("LogIn", { user: "ann", password: "secret" })).toBe("ok");
  const methods = ["GetHealth", "Checkpoint", "RotateKey", "RetireKey", "PruneBackup", "Erase"];
  const permitted = async () => {
    const codes = await Promise.all(methods.map((method) => ann.call(method)));
    return methods.filter((_, n) => codes[n] !== "ADMIN_NOT_PERMITTED");
  };
  expect(await permitted()).toEqual([]);
  await users.set("ann", ["+@all", "-shutdown"]);
  expect(await permitted()).toEqual(["GetHealth"]);
  await users.set("ann", ["+@all"]);
  expect(await permitted()).toEqual(["GetHealth", "Checkpoint"]);
});

test("login: the audit log has each attempt, but no password, token or unknown name", async () => {
  await port.node.engine.users.set("ann", ["on", ">secret"]);
  for (const [user, password] of [
    ["ann", "wrong"],
    ["secret", ""],
    ["ann", "secret"],
  ])
    await new Browser().call("LogIn", { user, password });
  await (await operator()).call("LogOut");
  expect(audit.map(({ from: _from, port: _port, ...rest }) => rest)).toEqual([
    { event: "login", what: "console", user: "ann", code: "CONSOLE_LOGIN_REFUSED" },
    { event: "login", what: "console", code: "CONSOLE_LOGIN_REFUSED" },
    { event: "login", what: "console", user: "ann" },
    { event: "admin", what: "CreateLoginToken", who: "token" },
    { event: "login", what: "console", who: "console" },
    { event: "login", what: "logout", who: "console" },
  ]);
});

test("login: the changes of users leave room for those of an operator", async () => {
  await port.close();
  const { promise, resolve } = Promise.withResolvers<number>();
  const purge = vi.fn(() => promise);
  const limits = { ...mutationLimits, runningMax: 1 };
  port = await openTestPort({ limits, queues: () => ({ purge }) as unknown as QueueOperations });
  await port.node.engine.users.set("ann", ["on", ">secret"]);
  const ann = new Browser();
  await ann.call("LogIn", { user: "ann", password: "secret" });
  const slow = ann.call("PurgeQueue");
  await until(() => purge.mock.calls.length === 1);
  expect(await ann.call("PurgeQueue")).toBe("ADMIN_BUSY");
  expect(await (await operator()).call("RotateKey", rotation)).toBe("ok");
  resolve(0);
  expect(await slow).toBe("ok");
});

test("login: a new login ends the browser's previous session", async () => {
  const own = await operator();
  const previous = Object.assign(new Browser(), own);
  expect(await own.call("LogIn", { token: (await createLoginToken(port)).token })).toBe("ok");
  expect(await previous.call("GetStatus")).toBe("ADMIN_UNAUTHENTICATED");
});

test("login: without a leader, a user sees only the status, and an operator can work", async () => {
  const { users, userBarrier } = port.node.engine;
  await users.set("ann", ["on", ">secret", "+@all"]);
  const noLeader = new StrongroomError("CLUSTER_NO_LEADER");
  using pass = vi.spyOn(userBarrier, "pass").mockResolvedValue(noLeader);
  const ann = new Browser();
  const own = await operator();
  expect(await ann.call("LogIn", { user: "ann", password: "newer" })).toBe(noLeader.code);
  for (const browser of [ann, own])
    expect(await browser.call("LogIn", { user: "ann", password: "secret" })).toBe("ok");
  expect(await ann.call("GetHealth")).toBe("ok");
  expect(await ann.call("Checkpoint")).toBe(noLeader.code);
  expect(await own.call("Checkpoint")).toBe("ok");
  // The revocation arrives only with the leader's answer.
  pass.mockImplementation(() => users.set("ann", ["off"]).then(() => null));
  expect(await ann.call("Checkpoint")).toBe("ADMIN_UNAUTHENTICATED");
});
