/**
 * A key's past: its value at a chosen moment, read from the backup, and a way to put it back.
 * @module
 */
import { useEffect, useRef, useState } from "preact/hooks";
import * as proto from "../../../src/proto/strongroom/admin/v1/past_pb.ts";
import { clientOf } from "../../api/client.ts";
import { type Health, isBackupCorrupted, useHealth } from "../../api/health.ts";
import { type Problem, problemOf, sentence } from "../../api/problem.ts";
import { Clipped } from "../../ui/clipped.tsx";
import { Button, Field } from "../../ui/controls.tsx";
import { ChangeDialog, Dialog, type Outcome } from "../../ui/dialog.tsx";
import { bytes, parseTime, percent, plural, time } from "../../ui/format.ts";
import { Banner, Progress } from "../../ui/layout.tsx";
import { ProblemBanner } from "../../ui/states.tsx";
import { Table } from "../../ui/table.tsx";
import { type Bytes, escaped, fromArray, shortened, toArray, unescaped } from "./bytes.ts";
import { typedFor } from "./forms.tsx";
import { type Expectation, type Redis, wireExpectation } from "./redis.ts";
import { TypeBadge } from "./type-badge.tsx";
import { ValueField } from "./value.tsx";

const pastService = clientOf(proto.PastService);
const minuteMs = 60_000;
const shortcuts = [
  ["5 minutes ago", 5 * minuteMs],
  ["1 hour ago", 60 * minuteMs],
  ["1 day ago", 1440 * minuteMs],
] as const;
const columnTitles: Readonly<Record<string, readonly string[]>> = {
  hash: ["Field", "Value"],
  zset: ["Member", "Score"],
  stream: ["ID", "Fields"],
  set: ["Member"],
  list: ["Element"],
  "MBbloom--": ["Parameter", "Value"],
  "TSDB-TYPE": ["Parameter", "Value"],
};

interface PastProps {
  redis: Redis;
  name: Bytes;
  /** What the page shows of the key now, or null if the key does not exist. */
  current: readonly Expectation[] | null;
  /** Called with the name under which the value was put back. */
  onRestored: (name: Bytes) => void;
  onClose: () => void;
}

interface Found {
  readonly timeMs: number;
  readonly value: proto.PastValue;
}

/** Follows a stream of the service, and cancels it when the component is removed. */
function useReplay() {
  const [progress, setProgress] = useState<Pick<proto.PastProgress, "step" | "part"> | null>(null);
  const stop = useRef<AbortController | null>(null);
  useEffect(() => () => stop.current?.abort(), []);
  const follow = async <Response extends { progress?: proto.PastProgress | undefined }>(
    call: (options: { signal: AbortSignal }) => AsyncIterable<Response>,
  ): Promise<Response> => {
    stop.current = new AbortController();
    setProgress({ step: "starting", part: 0 });
    try {
      let last: Response | undefined;
      for await (last of call({ signal: stop.current.signal })) setProgress(last.progress ?? null);
      if (last !== undefined && last.progress === undefined) return last;
      throw new Error("The node ended the call before it was complete");
    } finally {
      setProgress(null);
    }
  };
  const bar = progress && (
    <Progress label={sentence(progress.step)} part={progress.part} note={percent(progress.part)} />
  );
  return { follow, bar };
}

function PastValue({ found: { timeMs, value } }: { found: Found }) {
  const { type, length, expireAtMs, complete } = value;
  if (type === "none")
    return (
      <Banner tone="info" title={`The key did not exist at ${time(timeMs)}, or has been erased.`} />
    );
  const rows = value.rows.map(({ cells }, id) => ({ id, cells: cells.map(fromArray) }));
  const titles = columnTitles[type];
  const columns = (titles ?? []).map((title, n) => ({
    title,
    cell: ({ cells }: (typeof rows)[number]) => {
      const own = cells.slice(n, n === titles.length - 1 ? undefined : n + 1);
      const text = own.map((cell) => shortened(cell, Infinity)).join(" ");
      return (
        <span class="clipped mono">
          <Clipped text={text} max={300} />
        </span>
      );
    },
  }));
  return (
    <>
      <p>
        <TypeBadge type={type} /> {titles ? plural(length, "element") : bytes(length)} at{" "}
        {time(timeMs)}
        {expireAtMs > 0n && `, with a TTL until ${time(expireAtMs)}`}
      </p>
      {titles === undefined ? (
        <ValueField key={timeMs} label="Earlier value" initial={rows[0].cells[0]} />
      ) : (
        <Table
          label="Earlier value"
          columns={columns}
          rows={rows}
          rowKey={({ id }) => id}
          empty="Empty."
        />
      )}
      {!complete && (
        <Banner tone="info" title="This is only the beginning. All of it can be put back." />
      )}
    </>
  );
}

function PutBack(props: PastProps & { found: Found }) {
  const { redis, name, current, onRestored, onClose, found } = props;
  const { timeMs, value } = found;
  const [target, setTarget] = useState(escaped(name));
  const { follow, bar } = useReplay();
  const to = unescaped(target);
  const replace = to === name && current !== null;
  const run = async (): Promise<Outcome> => {
    const what = { database: redis.database, keys: [toArray(name)], to: toArray(to) };
    const expect = replace ? current.map(wireExpectation) : [];
    const request = { ...what, moment: { timeMs: BigInt(timeMs) }, replace, expect, revive: true };
    const result = await follow((options) => pastService.restorePastKeys(request, options));
    if (result.existing > 0n) throw new Error("A key with this name already exists");
    if (result.restored === 0n) throw new Error(result.failure || "The key has been erased");
    onRestored(to);
    return `Put back the value of ${time(timeMs)}.`;
  };
  const hasExpired = value.expireAtMs > 0n && value.expireAtMs <= Date.now();
  return (
    <ChangeDialog
      title={`Put back the value of ${time(timeMs)}`}
      verb="Put back"
      typed={replace ? typedFor(name) : undefined}
      run={run}
      onClose={onClose}
    >
      <Field
        mono
        label="Name"
        hint={replace ? "This replaces the key's current value." : "This creates a new key."}
        value={target}
        onValue={setTarget}
      />
      {hasExpired && <Banner tone="info" title="Its TTL has ended since, so it will not expire." />}
      {bar}
    </ChangeDialog>
  );
}

/** The time span that the backups of all groups cover. `fromMs` is 0 if it is not known. */
function coverageOf(health: Health | undefined): { fromMs: number; text: string } {
  const groups = health?.groups ?? [];
  if (health !== undefined && isBackupCorrupted(health))
    return { fromMs: 0, text: "The backup is corrupted, so some times may be missing." };
  if (groups.some(({ answers, backup }) => answers && backup === undefined))
    return { fromMs: 0, text: "The database has no backup." };
  const oldestMs = groups.map(({ backup }) => backup?.oldestMs ?? 0);
  if (oldestMs.length === 0 || oldestMs.includes(0)) return { fromMs: 0, text: "" };
  // Times are entered in whole seconds.
  const fromMs = Math.ceil(Math.max(...oldestMs) / 1000) * 1000;
  const newestMs = Math.min(...groups.map(({ backup }) => backup?.newestMs ?? 0));
  return { fromMs, text: `The backup covers ${time(fromMs)} to ${time(newestMs)}.` };
}

/** Five minutes ago or, in a younger backup, the middle of the time that it covers. */
function suggestedMs(nowMs: number, fromMs: number): number {
  const usualMs = nowMs - shortcuts[0][1];
  return usualMs >= fromMs ? usualMs : Math.max(fromMs, (fromMs + nowMs) / 2);
}

const timeText = (ms: number): string => time(ms).slice(0, 19);

export function Past(props: PastProps) {
  const { redis, name, onClose } = props;
  const [openedMs] = useState(() => Date.now());
  const [entered, setText] = useState<string | null>(null);
  const [result, setResult] = useState<{ found?: Found; problem?: Problem }>({});
  const [isConfirming, setConfirming] = useState(false);
  const { follow, bar } = useReplay();
  const health = useHealth(5000);
  const coverage = coverageOf(health.data);
  // The first response can change the suggested time, which would undo the user's selection.
  const isLoading = health.data === undefined && health.problem === null;
  const text = entered ?? timeText(suggestedMs(openedMs, coverage.fromMs));
  const { found, problem } = result;
  const load = async () => {
    const timeMs = parseTime(text);
    if (Number.isNaN(timeMs)) throw new Error("Enter the time as YYYY-MM-DD HH:MM:SS");
    const moment = { timeMs: BigInt(timeMs) };
    const request = { database: redis.database, key: toArray(name), moment };
    const { value } = await follow((options) => pastService.getPastKey(request, options));
    setResult({ found: { timeMs, value: value as proto.PastValue } });
  };
  const submit = (event: Event) => {
    event.preventDefault();
    setResult({});
    load().catch((error) => setResult({ problem: problemOf(error) }));
  };
  if (isConfirming && found !== undefined) return <PutBack {...props} found={found} />;
  return (
    <Dialog title={`The past of ${shortened(name, 80)}`} onClose={onClose}>
      <p class="muted past">{coverage.text} The node replays the backup, which can take a while.</p>
      <form class="form-row" onSubmit={submit}>
        <Field mono label="Time in UTC" value={text} onValue={setText} readOnly={isLoading} />
        <Button submit kind="primary" disabled={bar !== null}>
          Show
        </Button>
      </form>
      <div class="row">
        {shortcuts.map(([label, ms]) => (
          <Button
            key={label}
            small
            disabled={Date.now() - ms < coverage.fromMs}
            onClick={() => setText(timeText(Date.now() - ms))}
          >
            {label}
          </Button>
        ))}
      </div>
      {bar}
      {problem !== undefined && <ProblemBanner problem={problem} />}
      {found !== undefined && <PastValue found={found} />}
      {found !== undefined && found.value.type !== "none" && (
        <footer class="row end">
          <Button lacks={redis.lacks("RESTORE")} onClick={() => setConfirming(true)}>
            Put back…
          </Button>
        </footer>
      )}
    </Dialog>
  );
}
