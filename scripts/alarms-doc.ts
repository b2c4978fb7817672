/**
 * Writes docs/alarms.md from the alarm table: `npm run alarms:doc`. Do not edit the page by hand; a
 * test keeps it equal to the table. The repository's page says what each alarm means, and
 * `references.ts` has the complete one.
 * @module
 */
import { writeFileSync } from "node:fs";
import { type AlarmRow, alarmEvents, alarmTable } from "../src/base/alarm.ts";

const introduction = `# Alarms

Generated from \`src/base/alarm.ts\` by \`npm run alarms:doc\`. An alarm is an event that an
operator should know about. The node logs each occurrence with its name in the field \`event\`, and
counts it in \`strongroom_alarms_total\`. The texts may change. The names are stable, except for
those of the directory etcd (\`directory-…\`).

While an alarm is *active*, \`strongroom health\` and the console show it with its remedy, and
\`strongroom_alarm_active\` is 1. If it was raised in the last ten minutes but is not active,
\`health\` only mentions its name in the last line.

- A **critical** alarm means that clients are not served, or that data is lost or in danger.
  \`health\` exits with status 3, and the [alert](operations/metrics.md#dashboard-and-alerts)
  \`StrongroomAlarmCritical\` fires immediately.
- A **warning** needs an operator, but not at night. \`StrongroomAlarmWarning\` fires once it has
  been active for five minutes.
- An **info** alarm also occurs in ordinary operation, so it is never active.

An alarm about lost data stays active, even across restarts, until you acknowledge it. Follow its
remedy first, and then run \`strongroom health --acknowledge NAME\`. This ends the alarm on all
running nodes, but not on a node that is stopped at the time. You can also end an alarm that lasts
ten minutes in this way, but not one whose cause persists.
`;

const endings: Readonly<Record<AlarmRow["endedBy"], string>> = {
  time: "for ten minutes after its last occurrence",
  acknowledgement: "until you acknowledge it",
  wait: "while the node is not serving for this reason",
  cause: "while its cause persists",
};

function sentence(text: string): string {
  const isName = /^(etcd|\w+[./])/.test(text);
  return `${isName ? text : text.charAt(0).toUpperCase() + text.slice(1)}.`;
}

const completeCopies = `The complete copy of this page adds each alarm's remedy, and says how long
it stays active. It is part of the packages and of the site that \`npm run docs\` serves, and every
node serves it at \`/docs/alarms.md\` on its admin port.
`;

/** The page in the repository. It has the same anchors as the complete one. */
export function renderAlarmList(): string {
  const sections = alarmEvents.toSorted().map((event) => {
    const { severity, message } = alarmTable[event];
    return `## ${event}\n\n*${sentence(severity)}* ${sentence(message)}\n`;
  });
  return [introduction, completeCopies, ...sections].join("\n");
}

/** The complete page, sorted by name. */
export function renderAlarms(): string {
  const sections = alarmEvents.toSorted().map((event) => {
    const { severity, endedBy, message, remedy } = alarmTable[event];
    return [
      `## ${event}`,
      "",
      sentence(message),
      "",
      `- **Severity:** ${severity}.`,
      `- **Active:** ${severity === "info" ? "never" : endings[endedBy]}.`,
      `- **What to do:** ${sentence(remedy).replace(/docs\/([\w/-]+\.md)/g, "[$1]($1)")}`,
      "",
    ].join("\n");
  });
  return [introduction, ...sections].join("\n");
}

if (import.meta.main)
  writeFileSync(new URL("../docs/alarms.md", import.meta.url), renderAlarmList());
