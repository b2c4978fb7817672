/**
 * Shows the restorable time ranges, and builds the command for point-in-time recovery.
 * @module
 */
import { useState } from "preact/hooks";
import { Button, Copyable, Field } from "../../ui/controls.tsx";
import { bytes, duration, parseTime, plural, time } from "../../ui/format.ts";
import { Badge, Banner, Card } from "../../ui/layout.tsx";
import { type Backup, brokenPeriods, restorableEnds, type Timeline, timelinesAt } from "./times.ts";

const gapsShownMax = 3;

const quoted = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/** Unlike `time`, it keeps the milliseconds, on which the end of a period depends. */
const exact = (ms: number): string =>
  new Date(ms)
    .toISOString()
    .replace("T", " ")
    .replace(/(\.000)?Z$/, "");

function commandOf(
  backup: Backup,
  chosen: readonly Timeline[],
  ms: number | null,
  inCluster: boolean,
) {
  const { destination, endpoint, addressing, kekSpecs, timelines } = backup;
  const isAmbiguous = ({ group }: Timeline) =>
    timelines.filter((one) => one.group === group).length > 1;
  return [
    `strongroom backup restore --data-dir restored${inCluster ? " --cluster" : ""}`,
    `--backup ${quoted(destination)}${endpoint && ` --backup-endpoint ${quoted(endpoint)}`}`,
    ...(addressing === "" ? [] : [`--backup-addressing ${quoted(addressing)}`]),
    ...(kekSpecs.length === 0 ? ["KEK"] : kekSpecs).map((spec) => `--kek ${quoted(spec)}`),
    ...chosen.filter(isAmbiguous).map(({ timeline }) => `--timeline ${quoted(timeline)}`),
    ...(ms === null ? [] : [`--time ${new Date(ms).toISOString().replace(".000", "")}`]),
  ].join(" \\\n  ");
}

function Track({
  timeline,
  isDivided,
  place,
}: {
  timeline: Timeline;
  isDivided: boolean;
  place: (from: number, to?: number) => Record<string, string>;
}) {
  const { group, periods, gaps, baseMs, baseBytes, problem, isWritten } = timeline;
  return (
    <div>
      <div class="row between">
        <span>
          <strong>{isDivided ? `Group ${group}` : "Timeline"}</strong>{" "}
          <span class="mono muted">{timeline.timeline.slice(0, 8)}</span>{" "}
          {!isWritten && <Badge>another timeline</Badge>}
        </span>
        <small class="muted">
          {plural(baseMs.length, "base")}, the newest has {bytes(baseBytes)}
        </small>
      </div>
      <div class="track" aria-hidden="true">
        {periods.map(({ fromMs, toMs }) => (
          <span key={`period ${fromMs}`} class="period" style={place(fromMs, toMs)} />
        ))}
        {[...gaps, ...brokenPeriods(timeline)].map(({ fromMs, toMs }) => (
          <span key={`gap ${fromMs}`} class="gap" style={place(fromMs, toMs)} />
        ))}
        {baseMs.map((ms, n) => (
          <span key={`base ${n}`} class="base" style={place(ms)} />
        ))}
      </div>
      {gaps.slice(-gapsShownMax).map(({ fromMs, toMs }) => (
        <small
          key={fromMs}
          class="muted"
        >{`Gap of ${duration(toMs - fromMs)}, from ${time(fromMs)}. `}</small>
      ))}
      {gaps.length > gapsShownMax && (
        <small class="muted">
          The track also shows {plural(gaps.length - gapsShownMax, "earlier gap")}.
        </small>
      )}
      {problem !== "" && <Banner quotes tone="bad" title={problem} />}
    </div>
  );
}

function Tracks({
  backup,
  ms,
  pick,
}: {
  backup: Backup;
  ms: number | null;
  pick(ms: number): void;
}) {
  const spans = backup.timelines.flatMap(({ periods, gaps }) => [...periods, ...gaps]);
  const first = Math.floor(Math.min(Date.now(), ...spans.map((one) => one.fromMs)) / 1000) * 1000;
  const last = Math.ceil(Math.max(first + 1000, ...spans.map((one) => one.toMs)) / 1000) * 1000;
  const percent = (length: number) => `${(100 * length) / (last - first)}%`;
  const place = (from: number, to?: number) => ({
    left: percent(from - first),
    ...(to && { width: percent(to - from) }),
  });
  const isDivided = backup.timelines.some(({ group }) => group !== 0);
  const at = Math.min(last, Math.max(first, ms ?? last));
  return (
    <div class="timelines">
      <div class="tracks" style={{ "--moment": percent(at - first) }}>
        {backup.timelines.map((one) => (
          <Track key={one.timeline} timeline={one} isDivided={isDivided} place={place} />
        ))}
        <input
          type="range"
          aria-label="Point on the timeline"
          aria-valuetext={time(at)}
          min={first}
          max={last}
          step={1000}
          value={at}
          onInput={(event) => pick(event.currentTarget.valueAsNumber)}
        />
      </div>
      <div class="row between muted">
        <small>{time(first)}</small>
        <small class="marks" aria-hidden="true">
          <i class="period" /> restorable <i class="gap" /> lost <i class="base" /> base
        </small>
        <small>{time(last)}</small>
      </div>
    </div>
  );
}

function Unavailable(props: {
  reason: "uncovered" | "corrupted";
  ms: number | null;
  ends: readonly number[];
  pick(ms: number): void;
}) {
  const { reason, ms, ends, pick } = props;
  const distance = (end: number) => (ms === null ? -end : Math.abs(end - ms));
  const nearest = ends.toSorted((one, other) => distance(one) - distance(other)).at(0);
  const subject = ms === null ? "the newest state" : "this time";
  const isCorrupted = reason === "corrupted";
  const title = isCorrupted
    ? `The backup of ${subject} is corrupted, so it cannot be restored.`
    : `The backup does not cover ${subject}.`;
  return (
    <Banner
      tone={isCorrupted ? "bad" : "warn"}
      title={title}
      actions={
        nearest !== undefined && <Button onClick={() => pick(nearest)}>Use the nearest</Button>
      }
    >
      {nearest === undefined
        ? "No time can be restored until each group has an intact base backup."
        : `The nearest available time is ${exact(nearest)} UTC.`}
      {isCorrupted && " If you have repaired the backup, verify it in full again."}
    </Banner>
  );
}

export function Restore(props: { backup: Backup; groups: readonly number[]; inCluster: boolean }) {
  const { backup, groups, inCluster } = props;
  const [text, setText] = useState("");
  const typed = parseTime(text);
  const isInvalid = text !== "" && Number.isNaN(typed);
  const ms = Number.isNaN(typed) ? null : typed;
  const pick = (at: number) => setText(exact(at));
  const chosen = timelinesAt(backup, groups, ms);
  const ends = restorableEnds(backup, groups);
  // The slider moves in whole seconds, so its ends lie just outside the backup.
  const slide = (at: number) => pick(Math.min(Math.max(at, ends[0] ?? at), ends.at(-1) ?? at));
  return (
    <Card
      title="Restore"
      note={
        "Pick a point in time. The command writes a new data directory and leaves this " +
        "database unchanged."
      }
    >
      <Tracks backup={backup} ms={ms} pick={slide} />
      <div class="row moment">
        <Field
          label="Time in UTC"
          mono
          placeholder="YYYY-MM-DD HH:MM:SS"
          value={text}
          onValue={setText}
        />
        {text === "" ? (
          <span class="muted">Leave empty to restore the newest state.</span>
        ) : (
          <Button onClick={() => setText("")}>Newest state</Button>
        )}
      </div>
      {isInvalid ? (
        <Banner tone="info" title="Enter the time as `YYYY-MM-DD HH:MM:SS`." />
      ) : typeof chosen === "string" ? (
        <Unavailable reason={chosen} ms={ms} ends={ends} pick={pick} />
      ) : (
        <Copyable label="the restore command" text={commandOf(backup, chosen, ms, inCluster)} />
      )}
    </Card>
  );
}
