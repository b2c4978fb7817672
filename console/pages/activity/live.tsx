/**
 * Live feeds of a node: the commands that it runs (MONITOR), and the messages of pub/sub channels.
 * @module
 */
import { useEffect, useState } from "preact/hooks";
import type { WatchResponse } from "../../../src/proto/strongroom/admin/v1/data_pb.ts";
import { type Problem, problemOf } from "../../api/problem.ts";
import { useSession } from "../../api/session.ts";
import { Clipped } from "../../ui/clipped.tsx";
import { Button, Field, Select } from "../../ui/controls.tsx";
import { count, plural } from "../../ui/format.ts";
import { Banner, Card } from "../../ui/layout.tsx";
import { UserLogin } from "../../ui/login.tsx";
import { ProblemBanner } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import {
  type Bytes,
  escaped,
  fromArray,
  shortened,
  toArray,
  unescaped,
  utf8,
} from "../data/bytes.ts";
import { dataService, type Redis } from "../data/redis.ts";

const pollMs = 500;
const shownMax = 200;

interface Row {
  readonly id: number;
  readonly timeMs: number;
  readonly source: Bytes;
  readonly text: string;
}

interface Feed {
  /** Newest first. */
  readonly rows: readonly Row[];
  /** The number of all events, including those that were skipped or have been dropped. */
  readonly total: number;
  readonly problem: Problem | null;
}

const emptyFeed: Feed = { rows: [], total: 0, problem: null };
const ended: Problem = {
  kind: "failed",
  code: "",
  what: "The node has ended the feed.",
  todo: "The tab was inactive for too long, or your user's rules have changed. Start it again.",
};

/** @param isMonitor - The arguments of a command are already escaped. */
function extended(feed: Feed, { events, skipped }: WatchResponse, isMonitor: boolean): Feed {
  const rows = events.map(({ timeMs, source, text, cut }, n) => {
    const bytes = fromArray(text);
    const shown = isMonitor ? bytes : shortened(bytes, bytes.length);
    const row = { id: feed.total + n, timeMs: Number(timeMs), source: fromArray(source) };
    return { ...row, text: cut ? `${shown}…` : shown };
  });
  const total = feed.total + events.length + skipped;
  return { rows: [...rows.reverse(), ...feed.rows].slice(0, shownMax), total, problem: null };
}

type Subject = { monitor: true } | { monitor: false; channel: Uint8Array; literal: boolean };

function useFeed(nodeId: string, subject: Subject) {
  const [feed, setFeed] = useState(emptyFeed);
  const [isOn, setOn] = useState(false);
  useEffect(() => {
    if (!isOn) return undefined;
    const stop = new AbortController();
    const { signal } = stop;
    const follow = async () => {
      const { watchId } = await dataService.watch({ nodeId, ...subject });
      while (!signal.aborted) {
        const next = await dataService.watch({ nodeId, watchId });
        setFeed((last) => extended(last, next, subject.monitor));
        if (next.ended) return ended;
        await new Promise((resolve) => setTimeout(resolve, pollMs));
      }
      await dataService.watch({ nodeId, watchId, stop: true });
      return null;
    };
    const finish = (problem: Problem | null) => {
      if (signal.aborted) return;
      setFeed((last) => ({ ...last, problem }));
      setOn(false);
    };
    setFeed(emptyFeed);
    follow().then(finish, (error) => finish(problemOf(error)));
    return () => stop.abort();
  }, [isOn]);
  return { feed, isOn, setOn };
}

function FeedTable(props: { feed: Feed; isOn: boolean; titles: readonly [string, string] }) {
  const { feed, isOn, titles } = props;
  const { rows, total, problem } = feed;
  const clock = (ms: number): string => new Date(ms).toISOString().slice(11, 23);
  const columns: Column<Row>[] = [
    { title: "Time (UTC)", cell: ({ timeMs }) => <span class="whole">{clock(timeMs)}</span> },
    {
      title: titles[0],
      cell: ({ source }) => (
        <span class="mono">
          <Clipped text={escaped(source)} max={60} />
        </span>
      ),
    },
    { title: titles[1], cell: ({ text }) => <bdi class="datum mono">{text}</bdi> },
  ];
  const all = plural(total, titles[1].toLowerCase());
  return (
    <>
      {problem !== null && <ProblemBanner problem={problem} />}
      {rows.length < total && (
        <Banner tone="info" title={`The table shows ${count(rows.length)} of ${all}.`} />
      )}
      <Table
        label={`${titles[1]}s`}
        columns={columns}
        rows={rows}
        rowKey={({ id }) => id}
        empty={isOn ? "Listening. Nothing has arrived yet." : "Not listening."}
      />
    </>
  );
}

export function Monitor({ redis, nodeId }: { redis: Redis; nodeId: string }) {
  const { feed, isOn, setOn } = useFeed(nodeId, { monitor: true });
  if (useSession().user === "") return <UserLogin />;
  const needed = "Requires the permission to run MONITOR, and read access to all keys";
  const toggle = (
    <Button
      kind="primary"
      lacks={isOn || redis.permits("MONITOR") ? undefined : needed}
      onClick={() => setOn(!isOn)}
    >
      {isOn ? "Stop" : "Start"}
    </Button>
  );
  const note = "Every command that the node runs, newest first. Monitoring slows a busy node down.";
  return (
    <Card title="Monitor" note={note} actions={toggle}>
      <FeedTable feed={feed} isOn={isOn} titles={["Database and client", "Command"]} />
    </Card>
  );
}

const meanings = [
  [true, "Exact name"],
  [false, "Pattern"],
] as const;

export function PubSub({ redis, nodeId }: { redis: Redis; nodeId: string }) {
  const [text, setText] = useState("");
  const [isExact, setExact] = useState(true);
  const literal = isExact && text !== "";
  const channel = toArray(literal ? utf8(text) : unescaped(text || "*"));
  const { feed, isOn, setOn } = useFeed(nodeId, { monitor: false, channel, literal });
  const command = literal || !/[*?[]/.test(text || "*") ? "SUBSCRIBE" : "PSUBSCRIBE";
  if (useSession().user === "") return <UserLogin />;
  const toggle = (event: Event) => {
    event.preventDefault();
    setOn(!isOn);
  };
  const form = (
    <form class="toolbar" onSubmit={toggle}>
      <Field
        mono
        readOnly={isOn}
        label="Channel or pattern"
        placeholder="All channels"
        value={text}
        onValue={setText}
      />
      {!isOn && <Select label="Match" value={isExact} onValue={setExact} options={meanings} />}
      <Button submit kind="primary" lacks={isOn ? undefined : redis.lacks(command)}>
        {isOn ? "Stop" : "Subscribe"}
      </Button>
    </form>
  );
  return (
    <Card
      title="Pub/sub"
      note="The messages of a channel or a pattern, newest first."
      actions={form}
    >
      <FeedTable feed={feed} isOn={isOn} titles={["Channel", "Message"]} />
    </Card>
  );
}
