/**
 * The checks for an unsafe setup, including those that pass. See docs/operations/risks.md.
 * @module
 */
import type { RiskName } from "../../../src/servers/admin/doctor/risks.ts";
import type { Health } from "../../api/health.ts";
import { sentence } from "../../api/problem.ts";
import { Icon } from "../../ui/icon.tsx";
import { Card, Prose, type Tone } from "../../ui/layout.tsx";

/** What holds if the risk is absent. */
const goals: Readonly<Record<RiskName, string>> = {
  "kek-with-data": "No KEK is in the data directory",
  "kek-with-backup": "No KEK is in the backup directory",
  "kek-on-same-disk": "No KEK shares a disk with the data",
  "single-kek": "There is a spare KEK",
  "old-key": "No data key is older than a year",
  "plaintext-in-etcd": "No migration has left plaintext in etcd",
  swap: "No node can be swapped to an unencrypted disk",
  "no-password": "Clients must authenticate",
  "user-without-password": "Every other user has a password",
  "no-tls": "No unencrypted Redis port is on the network",
  "sqs-without-tls": "No unencrypted SQS port is on the network",
  "sentinel-without-tls": "No unencrypted sentinel port is on the network",
  "etcd-without-tls": "No etcd traffic crosses the network unencrypted",
  "certificate-expiry": "No certificate expires within 30 days",
  "no-audit-log": "The audit log is on",
  "state-on-data-disk": "A rollback of the data disk would be noticed",
  "no-backup": "There is a backup",
  "backup-on-data-disk": "The backup is on another disk",
  "backup-unchecked": "Each start compares the data with the backup",
  "no-drill": "A restore was tested in the last 90 days",
  "old-feature-level": "All fixes of this version are enabled",
};
const needsBackup: readonly string[] = [
  "kek-with-backup",
  "backup-on-data-disk",
  "backup-unchecked",
  "no-drill",
];
const needsKeys: readonly string[] = ["single-kek", "old-key", "plaintext-in-etcd"];

interface Verdict {
  readonly tone: Tone;
  readonly result: string;
  readonly remedy?: string;
}

function verdictOf(health: Health, isEncrypted: boolean | undefined, risk: string): Verdict {
  const { alarms, groups, acceptedRisks } = health;
  const found = alarms.find((alarm) => alarm.risk === risk);
  if (found !== undefined)
    return { tone: found.isCritical ? "bad" : "warn", result: "fails", remedy: found.todo };
  if (acceptedRisks.includes(risk)) return { tone: "neutral", result: "accepted, not checked" };
  const isComplete = groups.every(
    ({ answers, members }) => answers && members.every(({ state }) => state === "serving"),
  );
  if (!isComplete) return { tone: "neutral", result: "unknown, because a node is not serving" };
  if (needsBackup.includes(risk) && groups.every(({ backup }) => backup === undefined))
    return { tone: "neutral", result: "there is no backup to check" };
  if (needsKeys.includes(risk) && isEncrypted !== true)
    return { tone: "neutral", result: isEncrypted === false ? "there are no keys" : "unknown" };
  return { tone: "good", result: "passes" };
}

export function Checklist(props: { health: Health; isEncrypted: boolean | undefined }) {
  const checks = Object.entries(goals).map(([risk, goal]) => {
    return { goal, ...verdictOf(props.health, props.isEncrypted, risk) };
  });
  const passed = checks.filter(({ tone }) => tone === "good").length;
  return (
    <Card title="Setup checklist" note={`${passed} of ${checks.length} checks pass.`}>
      <ul class="checklist">
        {checks.map(({ goal, tone, result, remedy }) => (
          <li key={goal} class={tone}>
            <Icon name={tone} />
            <span>
              {goal}
              <small class={tone === "good" ? "unseen" : "muted"}>
                {" "}
                {sentence(result)} {remedy && <Prose text={sentence(remedy)} />}
              </small>
            </span>
          </li>
        ))}
      </ul>
    </Card>
  );
}
