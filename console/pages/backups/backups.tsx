/**
 * The continuous backup: its lag, its timelines and its verification.
 * @module
 */
import { useState } from "preact/hooks";
import { toPlain } from "../../../src/servers/admin/convert.ts";
import { admin } from "../../api/client.ts";
import { alarmsIn, type Group, type Health, isCluster, useHealth } from "../../api/health.ts";
import { usePoll } from "../../api/poll.ts";
import { Alarms } from "../../ui/alarms.tsx";
import { Copyable } from "../../ui/controls.tsx";
import { ago, bytes, duration, plural, time } from "../../ui/format.ts";
import { Banner, Page, Stat } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { type Step, Verification } from "../../ui/verification.tsx";
import { useReload } from "../data/parts.tsx";
import { Restore } from "./restore.tsx";
import { restorableEnds, type Timeline } from "./times.ts";

type Status = NonNullable<Group["backup"]>;

/** @param onFaults - Called before the faults are shown. */
const verify = (full: boolean, onFaults: () => void) =>
  async function* (signal: AbortSignal): AsyncGenerator<Step> {
    for await (const one of admin.verifyBackup({ full }, { signal })) {
      const parts = `${bytes(one.bytes)} of data ${full ? "were decrypted" : "are present"}`;
      const checked = `The chain of ${plural(one.records, "record")} is authentic, and ${parts}.`;
      if (one.failures > 0) onFaults();
      yield { ...one, checked: one.isDone ? checked : null };
    }
  };

/**
 * The destination is read only rarely. The leader reports how far its timeline has advanced since
 * then.
 */
function extended(timeline: Omit<Timeline, "isWritten">, statuses: readonly Status[]): Timeline {
  const status = statuses.find((one) => one.timeline === timeline.timeline);
  const { periods, problem } = timeline;
  const last = periods.at(-1);
  if (status?.state !== "current" || last === undefined || problem !== "")
    return { ...timeline, isWritten: status !== undefined };
  const toMs = Math.max(last.toMs, status.newestMs);
  return { ...timeline, isWritten: true, periods: [...periods.slice(0, -1), { ...last, toMs }] };
}

interface TotalsProps {
  statuses: readonly Status[];
  /** False if the status of a group is missing. */
  isComplete: boolean;
  /** The first time that can be restored, or 0 for none. Set if Verify has found lost times. */
  intactMs: number | undefined;
}

function Totals({ statuses, isComplete, intactMs }: TotalsProps) {
  const all = (name: "lagMs" | "oldestMs" | "baseMs" | "baseBytesLeft" | "uploadedBytes") =>
    statuses.map((one) => one[name]);
  const sum = (values: number[]) => values.reduce((total, one) => total + one, 0);
  const isKnown = isComplete && statuses.every(({ state }) => state === "current");
  const firstMs = isComplete ? Math.min(...all("oldestMs")) && Math.max(...all("oldestMs")) : 0;
  const oldestMs = intactMs ?? firstMs;
  // A drill restores all groups, but only the nodes on the same machine know about it.
  const drillMs = Math.max(...statuses.map((one) => one.drillMs));
  const left = sum(all("baseBytesLeft"));
  return (
    <div class="stats">
      <Stat
        label="Behind by"
        value={isKnown ? duration(Math.max(...all("lagMs"))) : "–"}
        note="writes not yet backed up"
      />
      <Stat
        label="Reaches back"
        value={oldestMs === 0 ? "–" : duration(Math.max(0, Date.now() - oldestMs))}
        note={time(oldestMs)}
      />
      <Stat
        label="Newest base"
        value={isComplete ? ago(Math.min(...all("baseMs"))) : "–"}
        note={left > 0 ? `the next one has ${bytes(left)} left` : "a full copy; the log follows it"}
      />
      <Stat
        label="Last drill"
        value={drillMs === 0 ? "never" : ago(drillMs)}
        note={drillMs === 0 ? "run strongroom backup drill" : time(drillMs)}
      />
      <Stat
        label="Uploaded"
        value={isComplete ? bytes(sum(all("uploadedBytes"))) : "–"}
        note="since the leader started"
      />
    </div>
  );
}

function Configured({ health, statuses }: { health: Health; statuses: readonly Status[] }) {
  const shape = statuses.map((one) => [
    one.timeline,
    one.state,
    one.baseMs,
    one.oldestMs,
    one.gaps,
    one.problem === "",
  ]);
  // Listing a large backup can take minutes. After a fault, the old list must not stay that long.
  const [faults, setFaults] = useState(0);
  const discardList = () => setFaults((last) => last + 1);
  const poll = usePoll(
    async (options) => toPlain(await admin.listBackup({}, { ...options, timeoutMs: 0 })),
    [faults],
    null,
  );
  useReload(poll, shape.join());
  const groups = health.groups.map(({ group }) => group);
  const backupOf = (found: NonNullable<typeof poll.data>) => ({
    ...found,
    timelines: found.timelines.map((one) => extended(one, statuses)),
  });
  const intactMs = poll.data?.timelines.some(({ broken }) => broken.length > 0)
    ? (restorableEnds(backupOf(poll.data), groups)[0] ?? 0)
    : undefined;
  const silent = health.groups.filter(({ answers }) => !answers);
  return (
    <>
      {silent.map(({ group }) => (
        <Banner key={group} tone="bad" title={`Group ${group} is not responding.`}>
          The state of its backup is unknown.
        </Banner>
      ))}
      <Alarms alarms={alarmsIn(health, "backup")} />
      <Totals
        statuses={statuses}
        isComplete={statuses.length === health.groups.length}
        intactMs={intactMs}
      />
      <Loaded poll={poll}>
        {(found) => (
          <Restore backup={backupOf(found)} groups={groups} inCluster={isCluster(health)} />
        )}
      </Loaded>
      <Verification
        title="Verification"
        note="Finds missing or changed objects. The full check also decrypts all data."
        checks={{ Verify: verify(false, discardList), "Verify in full": verify(true, discardList) }}
      />
    </>
  );
}

export function Backups() {
  const poll = useHealth();
  const statuses = poll.data?.groups.flatMap(({ backup }) => backup ?? []) ?? [];
  const note = statuses.length > 0 && (
    <>
      Each write goes to <code>{statuses[0].destination}</code>, encrypted.
    </>
  );
  return (
    <Page title="Backups" note={note}>
      <Loaded poll={poll}>
        {(health) =>
          statuses.length > 0 ? (
            <Configured health={health} statuses={statuses} />
          ) : (
            <div class="card">
              <Empty icon="history" title="There is no backup">
                <p>
                  Add one of these flags to each node and restart it. You can then restore to any
                  later point in time.
                </p>
                <div class="row">
                  <Copyable label="the flag for a directory" text="--backup /mnt/backup" />
                  <Copyable label="the flag for a bucket" text="--backup s3://BUCKET/PATH" />
                </div>
              </Empty>
            </div>
          )
        }
      </Loaded>
    </Page>
  );
}
