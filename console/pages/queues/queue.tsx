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
import { explainFailure } from "../../../src/servers/admin/redrive-failure.ts";
import { admin } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { useSession } from "../../api/session.ts";
import { Clipped } from "../../ui/clipped.tsx";
import { Button } from "../../ui/controls.tsx";
import { attempt, Dialog, Opener } from "../../ui/dialog.tsx";
import { ago, bytes, count, duration, plural, time } from "../../ui/format.ts";
import { Badge, Card, Facts, GuideLinks, Progress, type Tone } from "../../ui/layout.tsx";
import { UserLogin } from "../../ui/login.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { escaped, shortened, utf8 } from "../data/bytes.ts";
import { useReload } from "../data/parts.tsx";
import { ValueField } from "../data/value.tsx";
import { messagesIn, Purge, Redrive, Send } from "./changes.tsx";

const peekedMax = 50;
const taskTones: Record<string, Tone> = { RUNNING: "info", COMPLETED: "good", FAILED: "bad" };

const safe = (text: string, max = 200) => <Clipped text={escaped(utf8(text))} max={max} />;

function Message({ message, onClose }: { message: QueueMessage; onClose: () => void }) {
  const { id, state, sentMs, receives, group, source, attributes, bodyBytes } = message;
  const body = utf8(message.body);
  const facts = { ID: id, State: state, Sent: time(sentMs), Receives: count(receives) };
  const rows = [
    ...Object.entries({ ...facts, "Message group": group, "Came from": source }),
    ...attributes.map(({ name, type, value, isCut }) => [
      `${name} (${type}${isCut ? ", only its beginning" : ""})`,
      value,
    ]),
  ].flatMap(([name, text]) => (text === "" ? [] : [[name, safe(text, 1000)] as const]));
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
  {
    title: "Body",
    cell: ({ body }) => (
      <span class="datum mono">
        <bdi>{shortened(utf8(body.slice(0, 300)))}</bdi>
      </span>
    ),
  },
];

function Messages({ queue }: { queue: Queue }) {
  const { name, visible, inFlight, delayed, tasks } = queue;
  // Messages can also come and go while the counts stay the same.
  const load = (options: object) => admin.peekMessages({ queue: name, count: peekedMax }, options);
  const poll = usePoll(load, [], 30_000);
  useReload(poll, [visible, inFlight, delayed, tasks[0]?.moved].join());
  // An open message stays open when it leaves the queue.
  const [opened, open] = useState<QueueMessage | null>(null);
  const cell = (message: QueueMessage) => (
    <Button small label={`Open message ${message.id}`} onClick={() => open(message)}>
      Open
    </Button>
  );
  const shown = poll.data?.messages.length ?? Infinity;
  const part =
    shown < messagesIn(queue)
      ? `The oldest ${count(shown)} of ${plural(messagesIn(queue), "message")}.`
      : "Oldest first.";
  return (
    <Card
      title="Messages"
      note={`${part} Viewing does not remove them from the queue.`}
      actions={<Button small icon="refresh" label="Refresh messages" onClick={poll.reload} />}
    >
      <Loaded poll={poll}>
        {({ messages }) => (
          <Table
            label="Messages"
            columns={[...messageColumns, { title: "Actions", kind: "actions", cell }]}
            rows={messages}
            rowKey={({ id }) => id}
            empty="The queue is empty."
          />
        )}
      </Loaded>
      {opened !== null && <Message message={opened} onClose={() => open(null)} />}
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
        <GuideLinks text={explainFailure(failure)} />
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

function factsOf(queue: Queue) {
  const { id, attributes, deadLetterQueue, maxReceiveCount, sources, hasMoreSources, tags } = queue;
  const seconds = (name: string) => +attributes[name] > 0 && duration(+attributes[name] * 1000);
  const after = plural(maxReceiveCount, "receive");
  return Object.entries({
    "Visibility timeout": seconds("VisibilityTimeout"),
    Retention: seconds("MessageRetentionPeriod"),
    Delay: seconds("DelaySeconds"),
    "Dead letters go to": deadLetterQueue && `${deadLetterQueue}, after ${after}`,
    "Dead letters come from": sources.join(", ") + (hasMoreSources ? ", and others" : ""),
    "ID in the audit log": id,
    Tags: Object.entries(tags)
      .map(([name, value]) => `${name}: ${value}`)
      .join(", "),
  }).flatMap(([name, text]) => (text ? [[name, safe(text, 1000)] as const] : []));
}

/** The ACL commands that each operation in `Queue.permitted` requires. */
const requirements = {
  peek: "sqs|receivemessage",
  send: "sqs|sendmessage",
  purge: "sqs|purgequeue",
  redrive: "sqs|startmessagemovetask, sqs|receivemessage and sqs|deletemessage",
  cancel: "sqs|cancelmessagemovetask",
};

export function QueueView({ queue }: { queue: Queue }) {
  const { name, id, tasks, sources, permitted } = queue;
  const hasUser = useSession().user !== "";
  const place = useRef<HTMLDivElement>(null);
  useEffect(() => void place.current?.firstElementChild?.scrollIntoView({ block: "nearest" }), []);
  const lacks = (operation: keyof typeof requirements) =>
    permitted.includes(operation) ? undefined : `Requires ${requirements[operation]} on this queue`;
  const running = tasks.find(({ status }) => status === "RUNNING");
  const cancel = async (requestId: string) => {
    await admin.redriveQueue({
      requestId,
      queue: name,
      id,
      cancel: true,
      taskId: running?.id ?? "",
    });
    return "The redrive was cancelled.";
  };
  const opener = (title: string, operation: keyof typeof requirements, Change: typeof Send) => (
    <Opener
      small
      lacks={lacks(operation)}
      dialog={(onClose) => <Change queue={queue} onClose={onClose} />}
    >
      {title}
    </Opener>
  );
  const actions = (
    <>
      {opener("Send a message", "send", Send)}
      {running && (
        <Button small lacks={lacks("cancel")} onClick={() => attempt(cancel)}>
          Cancel the redrive
        </Button>
      )}
      {!running && sources.length > 0 && opener("Redrive", "redrive", Redrive)}
      {opener("Purge", "purge", Purge)}
    </>
  );
  const unreadable = lacks("peek");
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
      {!hasUser && <UserLogin />}
      {hasUser && unreadable === undefined && <Messages queue={queue} />}
      {hasUser && unreadable !== undefined && (
        <Card title="Messages">
          <Empty title="Your user may not read the messages.">{unreadable}.</Empty>
        </Card>
      )}
    </div>
  );
}
