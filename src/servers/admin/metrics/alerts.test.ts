// Goal: every alert fires for its problem, also for the first event after a start, and for nothing
// else.
// Method: promtool evaluates the rules on a series for each alert. scripts/promtool.sh installs it.
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { type AlarmEvent, alarmEvents, alarmTable } from "../../../base/alarm.ts";

const root = fileURLToPath(new URL("../../../../", import.meta.url));
const rules = join(root, "ops/alerts/strongroom.rules.yml");
const own = join(root, ".promtool/promtool");
const promtool = existsSync(own) ? own : "promtool";

/** A sample per minute. The first event happens after 5 minutes. */
const event = "0x5 1x2000";
const always = (value: number): string => `${value}x2000`;

type Case = readonly [alert: string, atMinutes: number, series: Readonly<Record<string, string>>];

const kek = 'strongroom_encryption_kek_healthy{kek="a"}';
const second = 'strongroom_info{instance="other",node="b"}';
const dirty = {
  strongroom_resident_dirty_bytes: always(40),
  strongroom_resident_limit_bytes: always(100),
};
function slow(kind: string): Case[2] {
  const bucket = (le: string): string =>
    `strongroom_command_duration_seconds_bucket{kind="${kind}",le="${le}"}`;
  return { [bucket("0.1")]: always(0), [bucket("1")]: "0+9x90", [bucket("+Inf")]: "0+9x90" };
}

const active = (name: AlarmEvent): string =>
  `strongroom_alarm_active{event="${name}",severity="${alarmTable[name].severity}"}`;

const cases: readonly Case[] = [
  ["AlarmCritical", 6, { [active("entry-skipped")]: event }],
  ["AlarmWarning", 11, { [active("flush-failed")]: event }],
  ["NodeDown", 50, { strongroom_info: "1x5 stale", up: "1x5 0x55", [second]: always(1) }],
  ["NodeDown", 3, { 'up{job="strongroom"}': always(0) }],
  ["NodeGone", 12, { strongroom_info: "1x5 stale", up: "1x5 stale", [second]: always(1) }],
  ["Restarting", 9, { strongroom_uptime_seconds: "10 70 10 70 10 70 10+60x90" }],
  ["NearLimit", 61, { 'strongroom_risk{risk="near-limit"}': always(1) }],
  ["UnsafeSetup", 6, { 'strongroom_risk{risk="a"}': always(2), strongroom_risk: always(1) }],
  [
    "CertificateExpiring",
    6,
    { strongroom_certificate_expiry_timestamp_seconds: always(29 * 86_400) },
  ],
  ["CertificateAlmostExpired", 6, { strongroom_certificate_expiry_timestamp_seconds: always(0) }],
  ["JobFailing", 11, { 'strongroom_job_failing{name="enrollment",alarm=""}': always(1) }],
  ["Waiting", 7, { 'strongroom_state{state="waiting"}': event }],
  [
    "DiskAlmostFull",
    11,
    { strongroom_disk_free_bytes: always(300), strongroom_disk_reserve_bytes: always(100) },
  ],
  ["WritesRefused", 7, { 'strongroom_writes_refused{code="NODE_DISK_FULL"}': event }],
  ["RecordsDoNotOpen", 6, { 'strongroom_encryption_failures_total{code="STORE_DAMAGED"}': event }],
  ["StandbyBehind", 3, { strongroom_standby_lag_seconds: always(61) }],
  ["StandbyStalled", 6, { 'strongroom_standby_stalled{code="A"}': "1 stale 1 stale 1 stale 1" }],
  ["BackupBehind", 2, { strongroom_backup_lag_seconds: always(31) }],
  ["NotEncrypted", 61, { strongroom_encryption_enabled: always(0) }],
  [
    "EnvelopeMissing",
    361,
    {
      strongroom_encryption_enabled: always(1),
      'strongroom_encryption_envelope_enabled{surface="log"}': always(0),
    },
  ],
  [
    "ClearDataLeft",
    1441,
    {
      strongroom_encryption_enabled: always(1),
      'strongroom_encryption_key_bytes{key_id="0"}': always(5),
    },
  ],
  ["NoKekHealthy", 11, { [kek]: always(0) }],
  ["KekLost", 7, { strongroom_encryption_kek_lost: event }],
  [
    "ErasureDeadlineMissed",
    20,
    {
      strongroom_erasure_erased_before_timestamp_seconds: always(60),
      strongroom_erasure_deadline_seconds: always(600),
    },
  ],
  ["SidecarUnsettled", 6, { strongroom_encryption_sidecar_usable: always(0) }],
  [
    "RotationDue",
    16,
    { 'strongroom_encryption_key_writes_left{state="active",purpose="log"}': always(5) },
  ],
  [
    "RewriteStalled",
    61,
    {
      'strongroom_encryption_rewrite_running{key_id="1"}': always(1),
      'strongroom_encryption_rewrite_done_bytes{key_id="1"}': always(7),
    },
  ],
  ["StoreBehind", 11, dirty],
  ["SlowWrites", 16, slow("write")],
  ["SlowReads", 16, slow("read")],
  ["EventLoopSlow", 11, { nodejs_eventloop_lag_p99_seconds: always(0.2) }],
  ["ConnectionsRefused", 12, { strongroom_connections_rejected_total: "0+1x90" }],
  ["AuditLogFails", 7, { strongroom_audit_failing: event }],
  [
    "SearchMemoryAlmostFull",
    6,
    {
      strongroom_search_memory_bytes: always(81),
      strongroom_search_memory_limit_bytes: always(100),
    },
  ],
  [
    "SearchDocumentsNotIndexed",
    7,
    {
      strongroom_search_failed_documents: event,
      'strongroom_search_indexes{state="building"}': always(0),
      strongroom_uptime_seconds: "5000+60x90",
    },
  ],
  ["SearchBuildSlow", 61, { 'strongroom_search_indexes{state="building"}': always(1) }],
  ["NoLeader", 6, { strongroom_cluster_leader_known: always(0) }],
  ["NodeMissing", 6, { strongroom_cluster_nodes: always(1) }],
  ["NodeMissing", 12, { strongroom_cluster_nodes: "3x5 2x90" }],
  ["NoFailover", 16, { strongroom_cluster_can_lose_machine: always(0) }],
  ["MachineDown", 6, { 'strongroom_cluster_machine_up{machine="b:6382"}': always(0) }],
  ["NodeBehind", 6, { strongroom_cluster_behind_entries: always(20_000) }],
  ["SnapshotsRepeat", 6, { 'strongroom_alarms_total{event="snapshot-received"}': "0+1x90" }],
  ["EtcdUnreachable", 6, { strongroom_cluster_etcd_reachable: always(0) }],
  [
    "DirectoryIncomplete",
    8,
    { 'strongroom_cluster_directory_problem{code="DIRECTORY_INCOMPLETE"}': event },
  ],
  ["EtcdFull", 6, { strongroom_cluster_etcd_full: always(1) }],
  ["EtcdAlmostFull", 6, { strongroom_cluster_etcd_used_ratio: always(0.45) }],
];

/** Alerts that a problem of another one also causes. */
const along: Readonly<Record<string, readonly string[]>> = {
  CertificateAlmostExpired: ["CertificateExpiring"],
};

/** Includes another program that Prometheus monitors, and a node that has a new address. */
const harmless = {
  'strongroom_certificate_expiry_timestamp_seconds{certificate="a"}': always(32 * 86_400),
  strongroom_info: always(1),
  // An alarm that has ended, a warning that keeps passing quickly, and a job that has an alarm.
  [active("halted")]: always(0),
  [active("directory-unreachable")]: "1 1 0 1 1 0x2000",
  'strongroom_job_failing{name="backup-base",alarm="backup-failed"}': always(1),
  'strongroom_cluster_info{group_number="1"}': always(1),
  'strongroom_encryption_key_writes_left{state="active",purpose="peer"}': always(0),
  'up{instance="app",job="app"}': always(0),
  // A standby that has waited for one record.
  'strongroom_standby_stalled{code="BACKUP_OBJECT_MISSING"}': "1 stale",
  'nodejs_eventloop_lag_p99_seconds{instance="app"}': always(1),
  'strongroom_info{instance="old",node="c"}': "1 stale",
  'strongroom_info{instance="new",node="c"}': "_ 1x2000",
};

function testOf([alert, minutes, series]: Case) {
  const healthy = alert === "Missing" ? {} : harmless;
  const names = [alert, ...(along[alert] ?? [])].map((name) => `Strongroom${name}`);
  return {
    interval: "1m",
    input_series: Object.entries({ ...healthy, ...series }).map(([name, values]) => {
      if (name.includes("instance=")) return { series: name, values };
      const labels = name.includes("{")
        ? name.replace("{", '{instance="n",')
        : `${name}{instance="n"}`;
      return { series: labels, values };
    }),
    promql_expr_test: [
      {
        expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: `${minutes}m`,
        exp_samples: names.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
      },
    ],
  };
}

test("alerts: each rule has a test", () => {
  const named = [...readFileSync(rules, "utf8").matchAll(/- alert: Strongroom(\w+)/g)];
  const tested = [...cases.map(([alert]) => alert), "Missing"];
  expect([...new Set(tested)].sort()).toEqual(named.map(([, name]) => name).sort());
});

function expectSuccess(tests: readonly object[]): void {
  const folder = mkdtempSync(join(tmpdir(), "strongroom-alerts-"));
  const file = join(folder, "tests.json");
  writeFileSync(file, JSON.stringify({ rule_files: [rules], evaluation_interval: "1m", tests }));
  const { status, stdout, stderr } = spawnSync(promtool, ["test", "rules", file]);
  rmSync(folder, { recursive: true });
  expect([status, `${stdout}${stderr}`]).toEqual([0, expect.stringContaining("SUCCESS")]);
}

test("alerts: each rule fires for its problem, and only for that", { tags: "promtool" }, () => {
  const missing: Case = ["Missing", 3, {}];
  expectSuccess([...cases, missing].map(testOf));
});

test("alerts: every alarm fires, even if no scrape came before it", { tags: "promtool" }, () => {
  const firing = (minutes: number, ...severities: string[]) => ({
    expr: 'count by (event, severity) (ALERTS{alertstate="firing",event!=""})',
    eval_time: `${minutes}m`,
    exp_samples: alarmEvents
      .filter((name) => severities.includes(alarmTable[name].severity))
      .map((name) => ({ labels: active(name).replace("strongroom_alarm_active", ""), value: 1 })),
  });
  // Each alarm is active from the first sample on, for the shortest time that a row can choose.
  const input_series = alarmEvents.map((name) => ({ series: active(name), values: "1x9 0x9" }));
  const promql_expr_test = [firing(0, "critical"), firing(5, "critical", "warning"), firing(10)];
  expectSuccess([{ interval: "1m", input_series, promql_expr_test }]);
});
