// Goal: the command lines that people give to redis-server mean the same to `serve`.
import { Command } from "commander";
import { expect, test } from "vitest";
import { resolveSettings } from "../../setup/resolve.ts";
import { addSettingFlags, givenFlags } from "../flags.ts";
import { takeRedisFlags } from "./redis-flags.ts";

function read(argv: string[], text = "", environment: Record<string, string> = {}) {
  const { lines, rest } = takeRedisFlags(argv);
  const command = new Command().exitOverride().configureOutput({ writeErr: () => {} });
  addSettingFlags(command);
  const flags = givenFlags(command.parse(rest, { from: "user" }).opts());
  const file = { name: "f", text };
  return resolveSettings({ flags, redisFlags: lines, environment, file }).settings;
}

test("redis flags: a flag takes all words up to the next flag", () => {
  const line =
    "--save 60 1 --bind 127.0.0.1 -::1 --slowlog-log-slower-than -1 --port 7 --dir /var/x " +
    "--user alice on nopass -flushall --loglevel=warning --protected-mode no";
  const settings = read(line.split(" "));
  expect(settings).toMatchObject({
    bind: ["127.0.0.1", "-::1"],
    port: 7,
    "data-dir": "/var/x/data",
    "protected-mode": false,
    file: { users: "user alice on nopass -flushall\n", includesUsers: true },
  });
  expect(Object.fromEntries(settings.file.parameters)).toEqual({
    save: "60 1",
    "slowlog-log-slower-than": "-1",
    loglevel: "warning",
  });
});

test("redis flags: values may be empty, in any case, or in the same argument as the flag", () => {
  const { file, ...settings } = read([
    ...["--save", "--rename-command", "KEYS", "", '--rename-command FLUSHDB ""', "--maxmemory 1mb"],
    ...["--notify-keyspace-events", "", "--maxmemory-policy", "ALLKEYS-LRU", "--appendfsync", "no"],
    ...["--tls-auth-clients", "optional", "--requirepass", "--save é"],
  ]);
  expect(settings).toMatchObject({
    maxmemory: 2 ** 20,
    "maxmemory-policy": "allkeys-lru",
    appendfsync: "always",
    "tls-auth-clients": "optional",
    requirepass: "--save é",
  });
  expect(["keys", "flushdb"].map((name) => file.renames.nameOf(name))).toEqual(["", ""]);
  expect(file.withoutEffect.map(({ origin }) => origin)).toEqual(["--save", "--appendfsync"]);
});

test("redis flags: they override the file and the environment", () => {
  const argv = ["--tls-cert-file", "flag.pem", "--slowlog-max-len", "1"];
  const text = "tls-cert-file file.pem\nslowlog-max-len 2";
  const settings = read(argv, text, { STRONGROOM_TLS_CERT: "variable.pem" });
  expect(settings["tls-cert"]).toBe("flag.pem");
  expect(settings.file.parameters.get("slowlog-max-len")).toBe("1");
});

test("redis flags: a flag that cannot work, or is misspelt, is refused", () => {
  expect(() => read(["--replicaof", "host", "6379"])).toThrow(/--replicaof.*strongroom import/);
  expect(() => read(["--appendonly"])).toThrow("--appendonly: the value is missing");
  expect(() => read(["--apendonly", "yes"])).toThrow("unknown option");
});
