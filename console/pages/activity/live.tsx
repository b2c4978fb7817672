/**
 * Live feeds of a node: the commands that it runs (MONITOR), and the messages of pub/sub channels.
 * @module
 */
import { useEffect, useState } from "preact/hooks";
import type { WatchResponse } from "../../../src/proto/strongroom/admin/v1/data_pb.ts";
import { type Problem, problemOf } from "../../api/problem.ts";
import { useSession } from "../../api/session.ts";
import { Button, Field } from "../../ui/controls.tsx";
import { count, plural } from "../../ui/format.ts";
import { Banner, Card } from "../../ui/layout.tsx";
import { UserLogin } from "../../ui/login.tsx";
import { ProblemBanner } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { type Bytes, fromArray, shortened, toArray, unescaped } from "../data/bytes.ts";
import { dataService } from "../data/redis.ts";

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

/** @param channel - A channel or a pattern. Null watches the commands instead. */
function useFeed(nodeId: string, channel: Bytes | null) {
  const [feed, setFeed] = useState(emptyFeed);
  const [isOn, setOn] = useState(false);
  useEffect(() => {
    if (!isOn) return undefined;
    const stop = new AbortController();
    const { signal } = stop;
    const subject = channel === null ? { monitor: true } : { channel: toArray(channel) };
    const follow = async () => {
      const { watchId } = await dataService.watch({ nodeId, ...subject });
      while (!signal.aborted) {
        const next = await dataService.watch({ nodeId, watchId });
        setFeed((last) => extended(last, next, channel === null));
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
      cell: ({ source }) => <bdi class="mono whole">{shortened(source, 60)}</bdi>,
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

export function Monitor({ nodeId }: { nodeId: string }) {
  const { feed, isOn, setOn } = useFeed(nodeId, null);
  if (useSession().user === "") return <UserLogin />;
  const toggle = (
    <Button kind="primary" onClick={() => setOn(!isOn)}>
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

export function PubSub({ nodeId }: { nodeId: string }) {
  const [channel, setChannel] = useState("*");
  const { feed, isOn, setOn } = useFeed(nodeId, unescaped(channel));
  if (useSession().user === "") return <UserLogin />;
  const toggle = (event: Event) => {
    event.preventDefault();
    setOn(!isOn);
  };
  const form = (
    <form class="toolbar" onSubmit={toggle}>
      <Field
        mono
        required
        readOnly={isOn}
        label="Channel or pattern"
        value={channel}
        onValue={setChannel}
      />
      <Button submit kind="primary">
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
