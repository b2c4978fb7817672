// Goal: a setting means the same on the command line, in the environment and in a file. Priorities
// are correct, and an invalid setting is refused by name before anything is opened.
// @module-tag slow

import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { environmentName } from "../../settings/spec.ts";
import { settingNames, settingTable } from "../../settings/table.ts";
import { readConfiguration } from "../../setup/file.ts";
import { unsetIfEmpty } from "../../setup/from-file.ts";
import { parseSetting } from "../../setup/parse.ts";
import { resolveSettings } from "../../setup/resolve.ts";
import { checkSettings, warningsOf } from "./check.ts";
import { etcdAccess } from "./etcd-access.ts";

const size = settingTable["cache-bytes"];

function explained(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    if (error instanceof StrongroomError) return error.message;
    throw error;
  }
  return "no error";
}

const resolve = (
  flags: Record<string, string | string[]>,
  environment: Record<string, string | undefined> = {},
  text = "",
) => resolveSettings({ flags, environment, file: { name: "s.conf", text } });

test("settings: sizes have the units of redis.conf", () => {
  const sizes = {
    "8388608": 8388608,
    "8mb": 8388608,
    "8M": 8_000_000,
    "1GB": 2 ** 30,
    "9 mb": 9437184,
  };
  for (const [text, bytes] of Object.entries(sizes))
    expect(parseSetting(size, text, "--cache-bytes")).toBe(bytes);
  for (const text of ["", "-1", "1.5gb", "1tb", "abc", "1 kb b", "0x10", "99999999999999999999"])
    expect(explained(() => parseSetting(size, text, "--cache-bytes"))).toMatch(
      /^\[CONFIG_INVALID\] --cache-bytes: must be/,
    );
  expect(explained(() => parseSetting(size, "1kb", "--cache-bytes"))).toMatch(/from 4194304 to/);
});

test("settings: flag before environment before file before default", () => {
  const environment = { STRONGROOM_PORT: "2", STRONGROOM_MAXCLIENTS: "22" };
  const text = "port 3\nmaxclients 33\ntimeout 44\n";
  const { settings, origins } = resolve({ port: "1" }, environment, text);
  expect([settings.port, settings.maxclients, settings.timeout]).toEqual([1, 22, 44]);
  expect(settings["tcp-keepalive"]).toBe(300);
  expect([...origins]).toEqual([
    ["port", "--port"],
    ["maxclients", "STRONGROOM_MAXCLIENTS"],
    ["timeout", "s.conf:3"],
  ]);
});

test("settings: lists come from repeated flags, commas or repeated lines", () => {
  expect(resolve({ kek: ["file:/a", "env:B"] }).settings.kek).toEqual(["file:/a", "env:B"]);
  expect(resolve({}, { STRONGROOM_KEK: "file:/a,env:B" }).settings.kek).toHaveLength(2);
  const lines = "rotate-after 30d 1gb\nrotate-after log:7d";
  expect(resolve({}, {}, lines).settings["rotate-after"]).toEqual(["30d", "1gb", "log:7d"]);
});

test("settings: KEKs from flags, environment and file are combined without duplicates", () => {
  const file = "kek file:/c file:/a\nbind ::1";
  const { settings } = resolve({ kek: ["file:/a"] }, { STRONGROOM_KEK: "env:B" }, file);
  expect(settings.kek).toEqual(["file:/a", "env:B", "file:/c"]);
  expect(resolve({ bind: ["127.0.0.1"] }, {}, file).settings.bind).toEqual(["127.0.0.1"]);
});

test("settings: a file in JSON means the same as lines", () => {
  const lines = readConfiguration('port 7\ncompress on\nkek "file:/a b"\nkek env:X', "f");
  const json = readConfiguration('{"port":7,"compress":true,"kek":["file:/a b","env:X"]}', "f");
  const values = (text: typeof lines) =>
    resolveSettings({
      flags: {},
      environment: {},
      file: {
        name: "f",
        text: JSON.stringify(Object.fromEntries(text.map((e) => [e.name, e.words[0]]))),
      },
    }).settings;
  expect({ ...values(lines), file: null }).toEqual({ ...values(json), file: null });
  expect(json.map((entry) => entry.name)).toEqual(["port", "compress", "kek", "kek"]);
});

test("settings: bind is written as in redis.conf", () => {
  const both = ["127.0.0.1", "-::1"];
  expect(resolve({}, {}, "bind 127.0.0.1 -::1").settings.bind).toEqual(both);
  expect(resolve({}, {}, "bind * -::*\nbind 127.0.0.1 -::1").settings.bind).toEqual(both);
  expect(resolve({}, { STRONGROOM_BIND: "127.0.0.1 -::1" }).settings.bind).toEqual(both);
  expect(resolve({ bind: ["127.0.0.1", "-::1"] }).settings.bind).toEqual(both);
});

test("settings: errors in a file are reported with their line", () => {
  expect(explained(() => resolve({}, {}, "\n# c\nprot 1"))).toMatch(/s\.conf:3: unknown setting/);
  expect(explained(() => resolve({}, {}, "port 1 2"))).toMatch(/s\.conf:1: takes one value/);
  expect(explained(() => resolve({}, {}, 'port "1'))).toMatch(/a quote is not closed/);
  expect(explained(() => resolve({}, {}, "port"))).toMatch(/the value is missing/);
  expect(explained(() => resolve({}, {}, "{port}"))).toMatch(/not valid JSON/);
  expect(explained(() => resolve({}, {}, '{"port":{}}'))).toMatch(/must be a string/);
  expect(explained(() => resolve({}, {}, '{"prot":1}'))).toMatch(/unknown setting/);
});

test("settings: empty values are refused, not ignored", () => {
  // As in Redis, an empty `notify-keyspace-events` turns the events off.
  for (const name of settingNames.filter((one) => one !== "notify-keyspace-events")) {
    const variable = environmentName(name);
    expect(() => resolve({ [name]: "" }), name).toThrow(`[CONFIG_INVALID] --${name}: `);
    expect(() => resolve({}, { [variable]: "" }), name).toThrow(`[CONFIG_INVALID] ${variable}: `);
    if (unsetIfEmpty.test(name) || name === "requirepass") continue;
    expect(() => resolve({}, {}, `${name} ""`), name).toThrow("[CONFIG_INVALID] s.conf:1: ");
  }
  // A flag overrides the environment, even an invalid value there.
  expect(resolve({ requirepass: "x" }, { STRONGROOM_REQUIREPASS: "" }).settings.requirepass).toBe(
    "x",
  );
});

test("settings: a choice keeps its own spelling, whatever the case of the input", () => {
  for (const given of ["AES256", "aes256"]) {
    expect(resolve({ "backup-sse": given }).settings["backup-sse"]).toBe("AES256");
    expect(resolve({}, {}, `backup-sse ${given}`).settings["backup-sse"]).toBe("AES256");
  }
});

test("settings: secrets are removed from the environment and never printed", () => {
  const environment = { STRONGROOM_REQUIREPASS: "hunter2", STRONGROOM_PORT: "1" };
  expect(resolve({}, environment).settings.requirepass).toBe("hunter2");
  expect(environment).toEqual({ STRONGROOM_PORT: "1" });
  const text = explained(() => resolve({ requirepass: "hunter2\0" }));
  expect(text).toMatch(/--requirepass: must not contain a zero byte/);
  expect(text).not.toMatch(/hunter2/);
});

test("settings: contradictions are refused", () => {
  const check = (flags: Record<string, string | string[]>) =>
    explained(() => checkSettings(resolve(flags).settings));
  expect(check({})).toBe("no error");
  expect(check({ port: "0" })).toMatch(/no client could connect/);
  expect(check({ "tls-port": "7000" })).toMatch(/needs tls-cert/);
  const files = { "tls-cert": "a", "tls-key": "b" };
  for (const unused of [files, { "tls-ca": "c" }])
    expect(check(unused)).toMatch(/no port uses TLS/);
  const users = { ...files, "tls-port": "7000", "tls-auth-clients-user": "CN" };
  for (const unchecked of [users, { ...users, "tls-ca": "c", "tls-auth-clients": "no" }])
    expect(check(unchecked)).toMatch(/tls-auth-clients-user needs/);
  expect(check({ etcd: "https://a:2379" })).toMatch(/etcd-ca is needed/);
  expect(check({ "tls-cert": "a" })).toMatch(/must be used together/);
  expect(check({ "tls-port": "6380", "tls-cert": "a", "tls-key": "b" })).toMatch(/must differ/);
  expect(check({ requirepass: "" })).toMatch(/empty/);
  expect(check({ kek: "/plain/path" })).toMatch(/one of file:PATH, env:NAME/);
});

test("settings: compression gives a warning, and an unknown risk cannot be accepted", () => {
  expect(warningsOf(resolve({}).settings)).toEqual([]);
  expect(warningsOf(resolve({ encryption: "off", compress: "on" }).settings)).toHaveLength(1);
  expect(() => checkSettings(resolve({ "accept-risk": "no-tsl" }).settings)).toThrow("no-tls");
});

test("settings: addresses and certificates of etcd that cannot work are refused", () => {
  const check = (flags: Record<string, string>) => () => checkSettings(resolve(flags).settings);
  expect(check({ etcd: "https://a:2379", "etcd-ca": "ca.pem" })).not.toThrow();
  expect(check({ etcd: "http://a:2379", "etcd-ca": "ca.pem" })).toThrow("no effect with http://");
  for (const etcd of ["http://user:secret@a:2379", "http://a:99999", "a:2379"])
    expect(check({ etcd }), etcd).toThrow("etcd must be http(s)://HOST:PORT");
});

test("settings: the directory has its own credentials, which need its address", () => {
  const home = { etcd: "https://a:2379", "etcd-user": "u", "etcd-password": "p", "etcd-ca": "ca" };
  const { settings } = resolve({ ...home, "directory-etcd": "https://b:2379" });
  const none = { ca: undefined, user: undefined, password: undefined };
  expect(etcdAccess(settings, "directory-etcd")).toMatchObject(none);
  const check = (flags: Record<string, string>) => () => checkSettings(resolve(flags).settings);
  expect(check({ ...home, "directory-etcd-ca": "ca" })).toThrow("no effect without");
  expect(check({ ...home, "directory-etcd": "b:2379" })).toThrow("directory-etcd must be");
  expect(check({ "directory-etcd": "https://b:2379" })).toThrow("directory-etcd needs etcd");
});

test("settings: every name is a flag and has a unique environment variable", () => {
  expect(settingNames.filter((name) => !/^[a-z]+(-[a-z]+)*$/.test(name))).toEqual([]);
  const variables = settingNames.map(environmentName);
  expect(new Set(variables).size).toBe(variables.length);
  expect(environmentName("cache-bytes")).toBe("STRONGROOM_CACHE_BYTES");
});
