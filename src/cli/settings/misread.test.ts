// Goal: a setting that would be misread is refused, and the stock lines of Redis work.
import { expect, test } from "vitest";
import { dayMs } from "../../settings/spec.ts";
import { checkOpenOptions } from "../../setup/library-options.ts";
import { resolveSettings } from "../../setup/resolve.ts";

const read = (text: string, environment = {}) =>
  resolveSettings({ flags: {}, environment, file: { name: "f", text }, home: "/ada" }).settings;
const checked = (options: object) => checkOpenOptions({ dataDir: "d", ...options }, 2 ** 33);

test.for(["backup-keep", "audit-keep", "erase-within"] as const)("%s needs its unit", (name) => {
  for (const text of ["30", "6m", "5000ms"])
    expect(() => read(`${name} ${text}`)).toThrow("needs the unit");
  expect(read(`${name} 30d`)[name]).toBe(30 * dayMs);
  expect(read(`${name} 30s`)[name]).toBe(30_000);
});

test("other durations are seconds without a unit", () => {
  const settings = read("failure-timeout 5\nshutdown-delay 0\nscrub-interval 5m");
  expect(settings).toMatchObject({ "failure-timeout": 5000, "scrub-interval": 300_000 });
});

test("library: a number in the wrong unit is refused", () => {
  for (const options of [
    ...[3600, "3", "6m", dayMs - 1].map((backupKeep) => ({ backupKeep })),
    { auditKeep: 400_000 },
    { lockWithoutKek: "300000" },
    { maxmemory: 512 },
  ])
    expect(() => checked(options)).toThrow(`[CONFIG_INVALID] ${Object.keys(options)[0]} `);
  const fine = { backupKeep: dayMs, auditKeep: "1h", lockWithoutKek: 5000, maxmemory: 0 };
  expect(checked(fine)).toMatchObject(fine);
});

test("paths: ~ is expanded before `dir` is applied, and `off` is only for the audit log", () => {
  const settings = read("dir ~/redis\naclfile ~/users.acl\nunixsocket s\naudit-log off");
  expect(settings).toMatchObject({
    "data-dir": "/ada/redis/data",
    aclfile: "/ada/users.acl",
    unixsocket: "/ada/redis/s",
    "audit-log": "off",
  });
  expect(() => read("backup off")).toThrow("f:1: takes a path");
});

test("names with quotes or a CR are refused, but a password is taken as it is", () => {
  expect(() => read("", { STRONGROOM_ETCD_ROOT: "/shop\r" })).toThrow("invisible");
  expect(() => read("", { STRONGROOM_SENTINEL_NAME: '"shop"' })).toThrow("quotes");
  expect(read("", { STRONGROOM_REQUIREPASS: '"a" ' }).requirepass).toBe('"a" ');
});

test('requirepass "" sets no password, and does not override a variable', () => {
  expect(read('requirepass a\nrequirepass ""').requirepass).toBeUndefined();
  expect(read('requirepass ""', { STRONGROOM_REQUIREPASS: "b" }).requirepass).toBe("b");
});

test.for([
  "loadmodule /usr/local/lib/redis/modules/redisbloom.so",
  "loadmodule ./modules/redisearch/redisearch.so",
  "loadmodule rejson.so",
  "loadmodule /usr/lib/valkey/libjson.so",
  "loadmodule /usr/lib/valkey/libvalkey_bloom.so",
  "loadmodule /opt/redisbloom.so ERROR_RATE 0.01 INITIAL_SIZE 100",
  "loadmodule /usr/local/lib/redis/modules/redistimeseries.so DUPLICATE_POLICY BLOCK NUM_THREADS 4",
  'ts-retention-policy 0\nts-encoding COMPRESSED\nts-compaction-policy ""\nts-num-threads 8',
  "bf-error-rate 0.010\nbf-initial-size 100\nbf-expansion-factor 2",
])("modules: %j is what the node does anyway", (text) => {
  expect(read(text).file.withoutEffect).toEqual([]);
});

test.for([
  ["loadmodule /opt/rejson/libredis_cell.so", "modules cannot be loaded"],
  ["loadmodule /opt/redisbloom.so ERROR_RATE 0.001", "only 0.01"],
  ["loadmodule /opt/redisearch.so MAXSEARCHRESULTS 10", "arguments would have no effect"],
  ["bf-initial-size 1000", "only 100"],
  ["ts-duplicate-policy last", "only block"],
  ["loadmodule /opt/redistimeseries.so RETENTION_POLICY 60000", "only 0"],
  ["ts-compaction-policy max:1m:1h", "TS.CREATERULE"],
])("modules: %j is refused", ([text, problem]) => expect(() => read(text)).toThrow(problem));
