/**
 * Shows the restorable time ranges, and builds the command for point-in-time recovery.
 * @module
 */
import { useState } from "preact/hooks";
import type { ListBackupResponse } from "../../../src/proto/strongroom/admin/v1/admin_pb.ts";
import type { Plain } from "../../../src/servers/admin/convert.ts";
import { Button, Copyable, Field } from "../../ui/controls.tsx";
import { bytes, duration, parseTime, plural, time } from "../../ui/format.ts";
import { Badge, Banner, Card } from "../../ui/layout.tsx";

type Listed = Plain<ListBackupResponse>;
export type Timeline = Listed["timelines"][number] & { readonly isWritten: boolean };
type Backup = Omit<Listed, "timelines"> & { readonly timelines: readonly Timeline[] };

const gapsShownMax = 3;

const quoted = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/**
 * For each group, the timeline that covers the given time, or null if any group has none.
 * @param ms - Null selects the newest state.
 */
function timelinesAt({ timelines }: Backup, groups: readonly number[], ms: number | null) {
  const chosen: Timeline[] = [];
  for (const group of groups) {
    const own = timelines.filter((one) => one.group === group && one.periods.length > 0);
    const [found] = own
      .filter(
        ({ periods }) => ms === null || periods.some((one) => one.fromMs <= ms && ms <= one.toMs),
      )
      .toSorted((one, other) => +other.isWritten - +one.isWritten);
    if (found === undefined) return null;
    chosen.push(found);
  }
  return chosen;
}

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
        {gaps.map(({ fromMs, toMs }) => (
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
      {problem !== "" && <Banner tone="bad" title={problem} />}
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
  const last = Math.max(first + 1000, ...spans.map((one) => one.toMs));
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
          <i class="period" /> restorable <i class="gap" /> gap <i class="base" /> base
        </small>
        <small>{time(last)}</small>
      </div>
    </div>
  );
}

export function Restore(props: { backup: Backup; groups: readonly number[]; inCluster: boolean }) {
  const { backup, groups, inCluster } = props;
  const [text, setText] = useState("");
  const typed = parseTime(text);
  const isInvalid = text !== "" && Number.isNaN(typed);
  const ms = Number.isNaN(typed) ? null : typed;
  const pick = (at: number) =>
    setText(
      new Date(at)
        .toISOString()
        .slice(0, at % 1000 === 0 ? 19 : 23)
        .replace("T", " "),
    );
  const chosen = timelinesAt(backup, groups, ms);
  const ends = backup.timelines.flatMap(({ periods }) =>
    periods.flatMap((one) => [one.fromMs, one.toMs]),
  );
  const [nearest] = ends
    .filter((end) => ms !== null && timelinesAt(backup, groups, end) !== null)
    .toSorted((one, other) => Math.abs(one - typed) - Math.abs(other - typed));
  return (
    <Card
      title="Restore"
      note={
        "Pick a point in time. The command writes a new data directory and leaves this " +
        "database unchanged."
      }
    >
      <Tracks backup={backup} ms={ms} pick={pick} />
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
      ) : chosen === null ? (
        <Banner
          tone="warn"
          title={
            ms === null ? "A group has no base backup yet." : "The backup does not cover this time."
          }
          actions={
            nearest !== undefined && <Button onClick={() => pick(nearest)}>Use the nearest</Button>
          }
        >
          {nearest !== undefined && `The nearest available time is ${time(nearest)}.`}
        </Banner>
      ) : (
        <Copyable label="the restore command" text={commandOf(backup, chosen, ms, inCluster)} />
      )}
    </Card>
  );
}
