/**
 * One queue: its settings, its move tasks and its oldest messages.
 * @module
 */
import { useEffect, useRef, useState } from "preact/hooks";
import type {
  Queue,
  QueueMessage,
  QueueMoveTask,
} from "../../../src/proto/strongroom/admin/v1/queues_pb.ts";
import { admin } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { useSession } from "../../api/session.ts";
import { Button } from "../../ui/controls.tsx";
import { attempt, Dialog, Opener } from "../../ui/dialog.tsx";
import { ago, bytes, count, duration, plural, time } from "../../ui/format.ts";
import { Badge, Card, Facts, GuideLinks, Progress, type Tone } from "../../ui/layout.tsx";
import { UserLogin } from "../../ui/login.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { shortened, utf8 } from "../data/bytes.ts";
import { useReload } from "../data/parts.tsx";
import { ValueField } from "../data/value.tsx";
import { Purge, Redrive, Send } from "./changes.tsx";

const peekedMax = 50;
const taskTones: Record<string, Tone> = { RUNNING: "info", COMPLETED: "good", FAILED: "bad" };

const safe = (text: string, bytesMax = 200) => <bdi>{shortened(utf8(text), bytesMax)}</bdi>;

function Message({ message, onClose }: { message: QueueMessage; onClose: () => void }) {
  const { id, state, sentMs, receives, group, source, attributes, bodyBytes } = message;
  const body = utf8(message.body);
  const facts = { ID: id, State: state, Sent: time(sentMs), Receives: count(receives) };
  const rows = [
    ...Object.entries({ ...facts, "Message group": group, "Came from": source }),
    ...attributes.map(({ name, type, value }) => [`${name} (${type})`, value]),
  ].flatMap(([name, text]) => (text === "" ? [] : [[name, safe(text, 4096)] as const]));
  return (
    <Dialog title="Message" onClose={onClose}>
      <Facts rows={rows} />
      <ValueField label="Body" initial={body} rows={12} />
      {body.length < bodyBytes && <p>This is the beginning of {bytes(bodyBytes)}.</p>}
    </Dialog>
  );
}

const messageColumns: Column<QueueMessage>[] = [
  { title: "Sent", cell: ({ sentMs }) => <span class="whole">{ago(sentMs)}</span> },
  {
    title: "State",
    cell: ({ state }) => <Badge tone={state === "in flight" ? "info" : "neutral"}>{state}</Badge>,
  },
  { title: "Receives", kind: "number", cell: ({ receives }) => count(receives) },
  { title: "Body", cell: ({ body }) => <span class="datum mono">{safe(body.slice(0, 300))}</span> },
  {
    title: "Actions",
    kind: "actions",
    cell: (message) => (
      <Opener
        small
        label={`Open message ${message.id}`}
        dialog={(close) => <Message message={message} onClose={close} />}
      >
        Open
      </Opener>
    ),
  },
];

function Messages({ queue, version }: { queue: string; version: number }) {
  const poll = usePoll(
    (options) => admin.peekMessages({ queue, count: peekedMax }, options),
    [],
    null,
  );
  useReload(poll, version);
  return (
    <Card
      title="Messages"
      note={`Up to ${peekedMax}, oldest first. Viewing does not remove them from the queue.`}
      actions={<Button small icon="refresh" label="Refresh messages" onClick={poll.reload} />}
    >
      <Loaded poll={poll}>
        {({ messages }) => (
          <Table
            label="Messages"
            columns={messageColumns}
            rows={messages}
            rowKey={({ id }) => id}
            empty="The queue is empty."
          />
        )}
      </Loaded>
    </Card>
  );
}

const taskColumns: Column<QueueMoveTask>[] = [
  {
    title: "Redrive started",
    cell: ({ startedMs }) => <span class="whole">{time(startedMs)}</span>,
  },
  {
    title: "State",
    cell: ({ status, failure }) => (
      <>
        <Badge tone={taskTones[status] ?? "neutral"}>{status.toLowerCase()}</Badge>{" "}
        <GuideLinks text={failure} />
      </>
    ),
  },
  { title: "Destination", cell: ({ destination }) => destination || "the source queues" },
  {
    title: "Moved",
    kind: "number",
    cell: ({ moved, toMove }) => `${count(moved)} of ${count(toMove)}`,
  },
];

function factsOf({ id, attributes, deadLetterQueue, maxReceiveCount, sources, tags }: Queue) {
  const seconds = (name: string) => +attributes[name] > 0 && duration(+attributes[name] * 1000);
  const after = plural(maxReceiveCount, "receive");
  return Object.entries({
    "Visibility timeout": seconds("VisibilityTimeout"),
    Retention: seconds("MessageRetentionPeriod"),
    Delay: seconds("DelaySeconds"),
    "Dead letters go to": deadLetterQueue && `${deadLetterQueue}, after ${after}`,
    "Dead letters come from": sources.join(", "),
    "ID in the audit log": id,
    Tags: Object.entries(tags)
      .map(([name, value]) => `${name}: ${value}`)
      .join(", "),
  }).flatMap(([name, text]) => (text ? [[name, safe(text, 1000)] as const] : []));
}

export function QueueView({ queue, onDone: reload }: { queue: Queue; onDone: () => void }) {
  const { name, tasks, sources } = queue;
  const [version, setVersion] = useState(0);
  const hasUser = useSession().user !== "";
  const place = useRef<HTMLDivElement>(null);
  useEffect(() => void place.current?.firstElementChild?.scrollIntoView({ block: "nearest" }), []);
  const onDone = () => {
    reload();
    setVersion(version + 1);
  };
  const running = tasks.find(({ status }) => status === "RUNNING");
  const cancel = async (requestId: string) => {
    await admin.redriveQueue({ requestId, queue: name, cancel: true }).finally(onDone);
    return "The redrive was cancelled.";
  };
  const opener = (title: string, Change: typeof Send) => (
    <Opener small dialog={(onClose) => <Change queue={queue} onDone={onDone} onClose={onClose} />}>
      {title}
    </Opener>
  );
  const actions = (
    <>
      {opener("Send a message", Send)}
      {running && (
        <Button small onClick={() => attempt(cancel)}>
          Cancel the redrive
        </Button>
      )}
      {!running && sources.length > 0 && opener("Redrive", Redrive)}
      {opener("Purge", Purge)}
    </>
  );
  const ended = tasks.filter((task) => task !== running).at(0)?.startedMs;
  return (
    <div ref={place} class="stack">
      <Card title={name} actions={actions}>
        <Facts rows={factsOf(queue)} />
        {running && (
          <Progress label="Redrive" part={Number(running.moved) / Number(running.toMove)} />
        )}
        {tasks.length > 0 && (
          <Table
            label="Move tasks"
            columns={taskColumns}
            rows={tasks}
            rowKey={({ startedMs }) => String(startedMs)}
            empty=""
          />
        )}
      </Card>
      {hasUser ? <Messages key={String(ended)} queue={name} version={version} /> : <UserLogin />}
    </div>
  );
}
