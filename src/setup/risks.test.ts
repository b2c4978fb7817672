// Goal: each unsafe setup is reported with the right urgency, and a safe one is not.
// Method: start from a safe setup, and change one thing at a time. Paths are real.

import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { thisBuild } from "../base/feature-level.ts";
import { memoryProblem } from "../base/memory-budget.ts";
import { systemVolumes } from "../platform/volumes/volumes.ts";
import type { KeyInfo } from "../replica/api/key-api.ts";
import { alarmOfRisk, mergeAlarms } from "../servers/admin/doctor/alarms.ts";
import type { Risk } from "../servers/admin/doctor/risks.ts";
import { User } from "../state/acl/user.ts";
import type { Settings } from "./resolve.ts";
import { placementRisks, type RiskFacts, risksOf } from "./risks.ts";

const dayMs = 86_400_000;
const nowMs = 1000 * dayMs;
const hash = `#${"0".repeat(64)}`;
const ports = { port: 6380, "tls-port": 0, "sqs-port": 0, "sqs-tls-port": 0 };
const etcds = { etcd: [], "directory-etcd": [] };
const local = { ...ports, ...etcds, bind: ["127.0.0.1", "-::1"], "accept-risk": [] };
const network = { bind: ["*"], port: 0, "tls-port": 6380 };

function keyring(...changes: Partial<KeyInfo>[]): Pick<RiskFacts, "keyring"> {
  const key = { id: 1, purpose: "storage", state: "active", kekIds: ["a", "b"], createdMs: nowMs };
  return { keyring: { keys: changes.map((change) => ({ ...key, ...change }) as KeyInfo) } };
}

/** @param rules - Those of the user `default`, and then those of other users. */
function clients(rules: string[], protectedMode = "yes"): Pick<RiskFacts, "clients"> {
  const all = rules.map((one, n) => User.parse(`u${n}`, one, { openChannels: false }) as User);
  const parameter = (name: string) => (name === "protected-mode" ? protectedMode : "yes");
  return { clients: { users: { all, default: all[0] }, parameter } };
}

function risks(settings: Partial<Settings>, facts: Partial<RiskFacts> = {}): Risk[] {
  const safe = { nowMs, backup: { drillMs: nowMs }, ...keyring({}), ...clients([`on ${hash}`]) };
  return risksOf({ ...local, ...settings } as Settings, [], {
    ...safe,
    featureLevel: thisBuild.levelMax,
    certificates: [],
    maySwapInPlaintext: false,
    ...facts,
  });
}

const brief = (found: readonly Risk[]) => found.map(({ name, level }) => `${name} ${level}`).join();

test("risks: the flag that skips the comparison with the backup does not stay on unnoticed", () => {
  expect(brief(risks({ "backup-new-timeline": true }))).toBe("backup-unchecked serious");
});

test("risks: a missing password is critical only if other machines can use it", () => {
  const open = ["on nopass"];
  const cases: [Partial<Settings>, Partial<RiskFacts>, string][] = [
    [{}, {}, ""],
    [network, {}, ""],
    [{}, clients(open, "no"), "no-password advisory"],
    [network, clients(open), "no-password serious"],
    [network, clients(open, "no"), "no-password critical"],
    [network, clients(["off nopass", "off nopass"], "no"), ""],
    [network, clients([`on ${hash}`, "on nopass"]), "user-without-password critical"],
    [{ ...network, "tls-ca": "ca.pem" }, clients(open, "no"), ""],
    [{ port: 0, unixsocket: "/socket" }, clients(open), ""],
  ];
  expect(cases.map(([settings, facts]) => brief(risks(settings, facts)))).toEqual(
    cases.map(([, , expected]) => expected),
  );
});

test("risks: connections, keys and backups are reported, unless they are accepted", () => {
  const old = { createdMs: nowMs - 366 * dayMs };
  const cases: [Partial<Settings>, Partial<RiskFacts>, string][] = [
    [{}, { maySwapInPlaintext: true }, "swap serious"],
    [{}, { shortage: memoryProblem(512 << 20, true) }, "little-memory serious"],
    [{}, { shortage: memoryProblem(768 << 20, true) }, ""],
    [{}, { shortage: memoryProblem(512 << 20) }, ""],
    [{ bind: ["-::*"] }, {}, "no-tls serious"],
    [{ bind: ["-::*"], "accept-risk": ["no-tls"] }, {}, ""],
    [{ ...network, "sqs-port": 9324 }, {}, "sqs-without-tls serious"],
    [{ ...network, "sentinel-port": 26_379 }, {}, "sentinel-without-tls serious"],
    [{ etcd: ["http://[::1]:2379", "http://localhost", "https://10.0.0.1"] }, {}, ""],
    [{ etcd: ["https://10.0.0.1", "http://127.example.com"] }, {}, "etcd-without-tls serious"],
    [{ "directory-etcd": ["http://10.0.0.1"] }, {}, "etcd-without-tls serious"],
    [{ "audit-log": "off" }, {}, "no-audit-log advisory"],
    [{ "audit-log": "off" }, { hasAuditRules: true }, "no-audit-log serious"],
    [{}, { hasAuditRules: true }, "short-audit-log serious"],
    [{ "audit-keep": 400 * dayMs }, { hasAuditRules: true }, ""],
    [{}, { backup: undefined }, "no-backup advisory"],
    [{ backup: "s3://bucket/path" }, { backup: undefined }, ""],
    [{}, { backup: { drillMs: nowMs - 91 * dayMs } }, "no-drill advisory"],
    [{}, keyring({}, { kekIds: ["a"] }), "single-kek advisory"],
    [{}, keyring(old), "old-key advisory"],
    [{}, keyring({ ...old, state: "decrypt-only" }), "old-key advisory"],
    [{}, keyring({ ...old, state: "retired", kekIds: [] }, { ...old, purpose: "index" }), ""],
  ];
  expect(cases.map(([settings, facts]) => brief(risks(settings, facts)))).toEqual(
    cases.map(([, , expected]) => expected),
  );
});

test("risks: a key file next to the data or the backup is found, even through a link", async () => {
  const home = mkdtempSync(join(tmpdir(), "strongroom-risks-"));
  onTestFinished(() => rmSync(home, { recursive: true }));
  for (const folder of ["data", "backup"]) mkdirSync(join(home, folder));
  writeFileSync(join(home, "backup/kek"), "");
  symlinkSync(join(home, "backup/kek"), join(home, "link"));
  const environment = { MOUNTED_FILE: join(home, "data/kek") };
  const found = async (kek: string, backup = "s3://bucket", more: Partial<Settings> = {}) => {
    const settings: Partial<Settings> = {
      "data-dir": join(home, "data"),
      "state-dir": "/dev/state",
      etcd: [],
      kek: [kek],
      backup,
      ...more,
    };
    return brief(
      await placementRisks({ volumes: systemVolumes, environment }, settings as Settings),
    );
  };
  expect([await found("env:KEK"), await found("file:/dev/null")]).toEqual(["", ""]);
  expect(await found(`file:${home}/data/..kek`)).toBe("kek-with-data critical");
  const withState = (more: object) => found("env:KEK", undefined, { "state-dir": home, ...more });
  const others = [{}, { "backup-required": true }, { etcd: ["url"] }];
  expect(await Promise.all(others.map(withState))).toEqual(["state-on-data-disk advisory", "", ""]);
  const required = { "state-dir": home, "backup-required": true };
  expect(await found("env:KEK", "/dev/backup", required)).toBe("");
  expect(await found("env:KEK", `${home}/backup`, required)).toMatch(
    /^state-on-data-disk advisory/,
  );
  expect(await found("env:MOUNTED")).toBe("kek-with-data critical");
  expect(await found(`file:${home}/data-kek`)).toBe("kek-on-same-disk advisory");
  expect(await found("env:KEK", `${home}/not/yet`)).toBe("backup-on-data-disk advisory");
  expect(await found(`file:${home}/link`, `${home}/backup`)).toMatch(/^kek-with-backup critical/);
});

test("risks: a group lists each one once, and one drill is enough for all nodes", () => {
  const shared = keyring({ kekIds: ["a"] });
  const byNode = new Map([
    ["a", risks({}, { ...shared, backup: { drillMs: 0 } }).map(alarmOfRisk)],
    ["b", risks({ "audit-log": "off" }, shared).map(alarmOfRisk)],
  ]);
  expect(mergeAlarms(byNode).map(({ what }) => what.split(",")[0])).toEqual([
    "there is only one KEK",
    "node b: the audit log is off",
  ]);
});

test("risks: a certificate is reported from 30 days before it expires", () => {
  const withDaysLeft = (days: number): string =>
    brief(risks({}, { certificates: [{ name: "certificate", expiresMs: nowMs + days * dayMs }] }));
  expect([30.1, 29.9, -0.1].map(withDaysLeft)).toEqual([
    "",
    "certificate-expiry serious",
    "certificate-expiry critical",
  ]);
});

test("risks: each counter that is running out is reported", () => {
  const found = risks({}, { nearLimits: ["keyring", "flushes"] });
  expect(brief(found)).toBe("near-limit serious,near-limit serious");
  expect(found[0].todo).toContain("retire");
});

test("risks: an import is reported until it has finished", () => {
  expect(brief(risks({}, { isImporting: true }))).toBe("unfinished-import serious");
  expect(risks({}, { isImporting: undefined })).toEqual([]);
});

test("risks: overruled options are named", () => {
  expect(risks({}, { ignored: [] })).toEqual([]);
  const option = { name: "maxmemory", label: "maxmemory", command: "CONFIG SET maxmemory 7" };
  const found = risks({}, { ignored: [{ ...option, isWithheld: true }] });
  expect(brief(found)).toBe("overruled-option advisory");
  expect(found[0].what).toContain("(maxmemory) are withheld");
  expect(found[0].todo).toContain(option.command);
});

test("risks: an old feature level is reported with the fixes that it lacks", () => {
  const found = risks({}, { featureLevel: 1 }).slice(1);
  expect(found).toMatchObject([{ name: "old-feature-level", level: "advisory" }]);
  expect(found[0].what).toMatch(/level 1 lacks .*JSONPath conditions.*backup nonces.*ACKED/);
  expect(found[0].todo).toMatch(/^run `strongroom upgrade`/);
  expect(risks({}, { featureLevel: 1, keyring: { keys: [] } })[0].todo).toMatch(/^encrypt/);
  expect(risks({}, { featureLevel: 1, clients: null })).toEqual([]);
});

test("risks: visible structure is reported until the files of level 2 have been rewritten", () => {
  const visible = { name: "visible-structure", level: "serious" };
  expect(risks({}, { featureLevel: 2 })[0]).toMatchObject(visible);
  expect(risks({}, { oldFormatKeys: [1, 2] })).toMatchObject([visible]);
  expect(risks({}, { featureLevel: 3 }).map(({ name }) => name)).toEqual(["old-feature-level"]);
});

test("risks: erased data in etcd is serious if it breaks the promise of --erase-within", () => {
  const found = (deadlineMs: number, ...keksToReplace: string[]) =>
    risks({}, { erasure: { deadlineMs, keksToReplace } });
  expect(brief(found(dayMs, "a"))).toBe("erased-in-etcd serious");
  expect(brief(found(0, "a"))).toBe("erased-in-etcd advisory");
  expect(found(0, "a", "b")[0].what).toContain("KEKs a, b");
  expect(found(dayMs)).toEqual([]);
});
