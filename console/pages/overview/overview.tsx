/**
 * Answers three questions: is the database healthy, is its data protected, and can it be restored?
 * @module
 */
import { admin } from "../../api/client.ts";
import {
  type Alarm,
  alarmsIn,
  type Health,
  isBackupCorrupted,
  isCluster,
  useHealth,
} from "../../api/health.ts";
import { usePoll } from "../../api/poll.ts";
import { Alarms } from "../../ui/alarms.tsx";
import { ago, bytes, count, duration, percent, plural } from "../../ui/format.ts";
import { Icon, type IconName } from "../../ui/icon.tsx";
import { Card, Facts, Page, type Tone } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { Checklist } from "./checklist.tsx";
import { Load } from "./load.tsx";

const useStatus = () => usePoll((options) => admin.getStatus({}, options), [], 10_000).data;
type Status = ReturnType<typeof useStatus>;

const toneOf = (alarms: readonly Alarm[]) =>
  alarms.length === 0 ? "good" : alarms.some(({ isCritical }) => isCritical) ? "bad" : "warn";

const hasBackup = ({ groups }: Health): boolean => groups.some((one) => one.backup !== undefined);

function headline(health: Health): string {
  const { alarms } = health;
  const needs = `${plural(alarms.length, "alarm")} need${alarms.length === 1 ? "s" : ""}`;
  // An operator may have accepted the risk of having no backup.
  if (alarms.length === 0 && !hasBackup(health))
    return "The database is healthy and encrypted, but it has no backup.";
  if (alarms.length === 0) return "The database is healthy, encrypted and backed up.";
  if (toneOf(alarmsIn(health, "service")) === "bad")
    return `The database is not working properly: ${needs} you now.`;
  return toneOf(alarms) === "bad"
    ? `The database is serving clients, but its data is at risk: ${needs} you now.`
    : `The database is serving clients, but ${needs} your attention.`;
}

interface AnswerProps {
  page: string;
  icon: IconName;
  question: string;
  tone: Tone;
  answer: string;
  facts: string;
}

function Answer({ page, icon, question, tone, answer, facts }: AnswerProps) {
  return (
    <a class={`answer ${tone}`} href={`#/${page}`}>
      <span class="emblem">
        <Icon name={icon} />
      </span>
      <span>
        <span class="muted">{question}</span>
        <strong>{answer}</strong>
        <small class="muted">{facts}</small>
      </span>
      <Icon name="right" />
    </a>
  );
}

function serviceFacts(health: Health): string {
  const members = health.groups.flatMap((one) => one.members);
  const serving = members.filter(({ state }) => state === "serving").length;
  if (!isCluster(health)) return `One node, up for ${duration(health.uptimeMs)}`;
  const groups = plural(health.groups.length, "group");
  return `${serving} of ${plural(members.length, "node")} up, in ${groups}`;
}

function encryptionFacts(status: Status): string {
  const { keks = [], keys = [], active } = status?.keyring ?? {};
  const key = keys.find(({ id }) => id === active?.storage);
  if (key === undefined || key.id === 0) return status === undefined ? "" : "There is no data key";
  const age = duration(Math.max(1000, Date.now() - Number(key.createdMs)));
  const working = keks.filter(({ healthy }) => healthy).length;
  return `${working} of ${plural(keks.length, "KEK")} up, key is ${age} old`;
}

function backupFacts(health: Health): string {
  const { groups } = health;
  if (isBackupCorrupted(health)) return "Corrupted; see Backups for what is left";
  const all = groups.flatMap(({ backup }) => backup ?? []);
  if (all.length === 0) return "The node has no --backup";
  if (all.length < groups.length || all.some(({ oldestMs }) => oldestMs === 0))
    return "No known restore point";
  const lagMs = Math.max(...all.map((one) => one.lagMs));
  const sinceMs = Math.max(...all.map((one) => one.oldestMs));
  const lag = lagMs < 1000 ? "< 1 s" : duration(lagMs);
  return `Reaches back ${duration(Math.max(0, Date.now() - sinceMs))}, ${lag} behind`;
}

function Answers({ health, status }: { health: Health; status: Status }) {
  const [service, encryption, backup] = [["service"], ["encryption", "access"], ["backup"]].map(
    (areas) => toneOf(areas.flatMap((area) => alarmsIn(health, area))),
  );
  const isProtectionKnown = health.groups.every((one) => one.answers);
  const isKnown = health.groups.every((one) => one.answers && one.backup?.state !== "standby");
  const isPlain = status?.node?.encryption === false;
  return (
    <div class="grid answers">
      <Answer
        page="cluster"
        icon="overview"
        question="Is it healthy?"
        tone={service}
        answer={{ good: "Healthy", warn: "Degraded", bad: "Failing" }[service]}
        facts={serviceFacts(health)}
      />
      <Answer
        page="encryption"
        icon="lock"
        question="Is the data protected?"
        tone={encryption === "good" && !isProtectionKnown ? "neutral" : encryption}
        answer={
          isPlain
            ? "Not encrypted"
            : {
                good: isProtectionKnown ? "Encrypted" : "Unknown",
                warn: "Needs attention",
                bad: "At risk",
              }[encryption]
        }
        facts={encryptionFacts(status)}
      />
      <Answer
        page="backups"
        icon="history"
        question="Can I get it back?"
        tone={backup === "good" && !(isKnown && hasBackup(health)) ? "neutral" : backup}
        answer={
          hasBackup(health)
            ? {
                good: isKnown ? "Backed up" : "Unknown",
                warn: "Needs attention",
                bad: "At risk",
              }[backup]
            : "No backup"
        }
        facts={backupFacts(health)}
      />
    </div>
  );
}

function scrubFacts({ scrub }: Health): string {
  if (scrub === undefined) return "–";
  const last = scrub.completedMs === 0 ? "none yet" : ago(scrub.completedMs);
  return scrub.isRunning ? `${last}; now at ${percent(scrub.share)}` : last;
}

function Summary({ health, status }: { health: Health; status: Status }) {
  const keys = health.groups.reduce((sum, one) => sum + one.keys, 0);
  const isComplete = health.groups.every(({ answers }) => answers);
  const node = status?.node;
  return (
    <Card title="This node">
      <Facts
        rows={[
          [health.groups.length > 1 ? "Keys, all groups" : "Keys", isComplete ? count(keys) : "–"],
          ["Clients", count(health.connections)],
          ["Cache limit", node && bytes(node.residentLimitBytes)],
          ["Free disk", bytes(health.diskFreeBytes)],
          [
            "Writes",
            node && (node.appendfsync === "" ? "durable before reply" : "durable within 1 s"),
          ],
          ["Last scrub", scrubFacts(health)],
          ["Uptime", duration(health.uptimeMs)],
        ]}
      />
    </Card>
  );
}

export function Overview() {
  const poll = useHealth();
  const status = useStatus();
  return (
    <Page title="Overview" actions={poll.data && <code class="muted">{poll.data.nodeId}</code>}>
      <Loaded poll={poll}>
        {(health) => (
          <>
            {poll.problem === null && (
              <p class={`headline ${toneOf(health.alarms)}`} role="status">
                <Icon name={toneOf(health.alarms)} />
                {headline(health)}
              </p>
            )}
            <Answers health={health} status={status} />
            <Alarms alarms={health.alarms} />
            <Load groups={health.groups}>
              <Summary health={health} status={status} />
            </Load>
            <Checklist health={health} isEncrypted={status?.node?.encryption} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
