/**
 * The checks for an unsafe setup, including those that pass. See docs/operations/risks.md.
 * @module
 */
import type { RiskName } from "../../../src/servers/admin/doctor/risks.ts";
import type { Health } from "../../api/health.ts";
import { sentence } from "../../api/problem.ts";
import { Icon } from "../../ui/icon.tsx";
import { Card, Prose, type Tone } from "../../ui/layout.tsx";

/** The fact is shown only if its check has passed. */
const labels: Readonly<Record<RiskName, readonly [fact: string, risk: string]>> = {
  "kek-with-data": ["No KEK is in the data directory", "a KEK in the data directory"],
  "kek-with-backup": ["No KEK is in the backup directory", "a KEK in the backup directory"],
  "kek-on-same-disk": ["No KEK shares a disk with the data", "a KEK on the same disk as the data"],
  "single-kek": ["There is a spare KEK", "no spare KEK"],
  "old-key": ["No data key is older than a year", "a data key older than a year"],
  "plaintext-in-etcd": ["No migration has left plaintext in etcd", "plaintext left in etcd"],
  "erased-in-etcd": ["No current KEK opens erased data in etcd", "erased data left in etcd"],
  "visible-structure": ["The files hide their structure", "files that show their structure"],
  "redis-files": ["Redis has left no plaintext files behind", "plaintext files left by Redis"],
  swap: ["No node can be swapped to an unencrypted disk", "unencrypted swap space"],
  "no-password": ["Clients must authenticate", "access without a password"],
  "user-without-password": ["Every other user has a password", "another user without a password"],
  "overruled-option": ["All startup options are in effect", "an overruled startup option"],
  "no-tls": ["No unencrypted Redis port is on the network", "an unencrypted Redis port"],
  "sqs-without-tls": ["No unencrypted SQS port is on the network", "an unencrypted SQS port"],
  "sentinel-without-tls": [
    "No unencrypted sentinel port is on the network",
    "an unencrypted sentinel port",
  ],
  "etcd-without-tls": [
    "No etcd traffic crosses the network unencrypted",
    "unencrypted etcd traffic",
  ],
  "certificate-expiry": ["No certificate expires within 30 days", "an expiring certificate"],
  "no-audit-log": ["The audit log is on", "no audit log"],
  "short-audit-log": ["Audited accesses are retained", "a short audit log"],
  "state-on-data-disk": [
    "A rollback of the data disk would be noticed",
    "an unnoticed rollback of the data disk",
  ],
  "no-backup": ["There is a backup", "no backup"],
  "backup-on-data-disk": ["The backup is on another disk", "a backup on the data disk"],
  "backup-unchecked": [
    "No node is set to start a new backup timeline",
    "a start without a check of the backup",
  ],
  "no-drill": ["A restore was tested in the last 90 days", "no recent test of a restore"],
  "old-feature-level": ["All fixes of this version are enabled", "an old feature level"],
  "near-limit": ["No counter is near its limit", "a counter near its limit"],
  "little-memory": ["The node has enough memory", "too little memory"],
  "unfinished-import": ["No import is unfinished", "an unfinished import"],
};
const needsBackup: readonly string[] = [
  "kek-with-backup",
  "backup-on-data-disk",
  "backup-unchecked",
  "no-drill",
];
const needsKeys: readonly string[] = [
  "single-kek",
  "old-key",
  "plaintext-in-etcd",
  "erased-in-etcd",
];

interface Verdict {
  readonly tone: Tone;
  readonly result: "Passes" | "Risk" | "Accepted risk" | "Not checked";
  readonly note?: string;
}

const unchecked = (note: string): Verdict => ({ tone: "neutral", result: "Not checked", note });

function verdictOf(health: Health, isEncrypted: boolean | undefined, risk: string): Verdict {
  const { alarms, groups, acceptedRisks } = health;
  const found = alarms.find((alarm) => alarm.risk === risk);
  if (found !== undefined)
    return { tone: found.isCritical ? "bad" : "warn", result: "Risk", note: found.todo };
  if (acceptedRisks.includes(risk)) return { tone: "neutral", result: "Accepted risk" };
  const isComplete = groups.every(
    ({ answers, members }) => answers && members.every(({ state }) => state === "serving"),
  );
  if (!isComplete) return unchecked("a node is not serving");
  if (needsBackup.includes(risk) && groups.every(({ backup }) => backup === undefined))
    return unchecked("there is no backup");
  if (needsKeys.includes(risk) && isEncrypted !== true)
    return unchecked(isEncrypted === false ? "there are no keys" : "the keys are unknown");
  return { tone: "good", result: "Passes" };
}

export function Checklist(props: { health: Health; isEncrypted: boolean | undefined }) {
  const all = Object.entries(labels).map(([name, [fact, risk]]) => {
    const { tone, result, note } = verdictOf(props.health, props.isEncrypted, name);
    return { name, tone, result, note, text: result === "Passes" ? fact : `${result}: ${risk}` };
  });
  const having = (wanted: Verdict["result"]) => all.filter(({ result }) => result === wanted);
  // In the list, a check that has not run would read like a finding.
  const checks = all.filter(({ result }) => result !== "Not checked");
  const reasons = Map.groupBy(having("Not checked"), ({ note }) => note);
  const summary = [
    `${having("Passes").length} of ${all.length} checks pass.`,
    ...[...reasons].map(([reason, { length }]) => `${length} cannot run, because ${reason}.`),
    ...(having("Accepted risk").length > 0 ? ["An accepted risk is not checked."] : []),
  ];
  return (
    <Card title="Setup checklist" note={summary.join(" ")}>
      <ul class="checklist">
        {checks.map(({ name, tone, note, text }) => (
          <li key={name} class={tone}>
            <Icon name={tone} />
            <span>
              {text}
              {note && (
                <small class="muted">
                  {" "}
                  <Prose text={sentence(note)} />
                </small>
              )}
            </span>
          </li>
        ))}
      </ul>
    </Card>
  );
}
