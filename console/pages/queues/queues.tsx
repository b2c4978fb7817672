/**
 * The Queues page: the SQS queues with their message counts, and the selected queue.
 * @module
 */
import { useEffect, useState } from "preact/hooks";
import type { Queue } from "../../../src/proto/strongroom/admin/v1/queues_pb.ts";
import { admin } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { useSession } from "../../api/session.ts";
import { Opener } from "../../ui/dialog.tsx";
import { count, duration } from "../../ui/format.ts";
import { Badge, Card, Page, Stat } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Pager, SearchField } from "../data/parts.tsx";
import { messagesIn, NewQueue } from "./changes.tsx";
import { QueueView } from "./queue.tsx";

const ageOf = (ms: number): string => (ms === 0 ? "–" : duration(Math.max(ms, 1000)));
const isDead = ({ sources }: Queue): boolean => sources.length > 0;

function Totals({ queues, note }: { queues: readonly Queue[]; note: string }) {
  const live = queues.filter((queue) => !isDead(queue));
  const sum = (some: readonly Queue[], of: (queue: Queue) => bigint): string =>
    count(some.reduce((all, queue) => all + of(queue), 0n));
  const oldestMs = Math.max(0, ...live.map(({ oldestAgeMs }) => Number(oldestAgeMs)));
  return (
    <div class="stats">
      <Stat label="Visible" value={sum(live, ({ visible }) => visible)} note={note} />
      <Stat label="In flight" value={sum(live, ({ inFlight }) => inFlight)} note={note} />
      <Stat label="Oldest message" value={ageOf(oldestMs)} note={note} />
      <Stat label="Dead letters" value={sum(queues.filter(isDead), messagesIn)} note={note} />
    </div>
  );
}

function columnsOf(selected: string, select: (name: string) => void): Column<Queue>[] {
  const named = (queue: Queue) => (
    <div class="row row-name">
      <button
        type="button"
        title={queue.name}
        aria-pressed={queue.name === selected}
        onClick={() => select(queue.name)}
      >
        {queue.name}
      </button>
      {queue.fifo && <Badge>FIFO</Badge>}
      {isDead(queue) && (
        <Badge tone={messagesIn(queue) > 0n ? "warn" : "neutral"}>dead letters</Badge>
      )}
      {queue.tasks[0]?.status === "RUNNING" && <Badge tone="info">redrive in progress</Badge>}
    </div>
  );
  return [
    { title: "Queue", cell: named },
    { title: "Visible", kind: "number", cell: ({ visible }) => count(visible) },
    { title: "In flight", kind: "number", cell: ({ inFlight }) => count(inFlight) },
    { title: "Delayed", kind: "number", cell: ({ delayed }) => count(delayed) },
    { title: "Oldest", kind: "number", cell: ({ oldestAgeMs }) => ageOf(Number(oldestAgeMs)) },
    { title: "Dead letters go to", kind: "number", cell: (queue) => queue.deadLetterQueue || "–" },
  ];
}

function NoQueues() {
  return (
    <div class="card">
      <Empty icon="queue" title="No queues">
        <p>
          There are no queues visible to you. Amazon SQS clients can use queues if the node is
          started with a flag such as <code class="whole">--sqs-port 9324</code>.
        </p>
      </Empty>
    </div>
  );
}

export function Queues() {
  const [prefix, setPrefix] = useState("");
  const [path, setPath] = useState<string[]>([]);
  const [selected, select] = useState("");
  const after = path.at(-1) ?? "";
  const [isMoving, setMoving] = useState(false);
  const load = (options: object) => admin.listQueues({ prefix, after }, options);
  const poll = usePoll(load, [prefix, after], isMoving ? 2000 : 5000);
  const shown = poll.data?.queues.find(({ name }) => name === selected);
  useEffect(() => setMoving(shown?.tasks[0]?.status === "RUNNING"), [shown]);
  const search = (text: string) => {
    setPrefix(text);
    setPath([]);
  };
  const mayCreate = useSession().may("operator") || poll.data?.mayCreate === true;
  const actions = (
    <>
      <SearchField label="Name prefix" onSearch={search} />
      <Opener
        kind="primary"
        icon="plus"
        lacks={mayCreate ? undefined : "Requires sqs|createqueue"}
        dialog={(close) => <NewQueue onDone={select} onClose={close} />}
      >
        New queue
      </Opener>
    </>
  );
  return (
    <Page title="Queues" note="Queues for Amazon SQS clients." actions={actions}>
      <Loaded poll={poll}>
        {({ queues, next }) => {
          const isPaged = after !== "" || next !== "";
          if (queues.length === 0 && prefix + after === "") return <NoQueues />;
          return (
            <>
              <Totals queues={queues} note={isPaged || prefix ? "in the queues below" : ""} />
              <Card
                title={prefix === "" ? "All queues" : "Matching queues"}
                note="Choose a queue to see its messages."
              >
                <Table
                  label="Queues"
                  columns={columnsOf(selected, select)}
                  rows={queues}
                  rowKey={({ name }) => name}
                  empty="No queue has this prefix."
                />
                {isPaged && (
                  <Pager
                    path={path}
                    setPath={setPath}
                    next={next || null}
                    isEmpty={queues.length === 0}
                  />
                )}
              </Card>
              {shown && <QueueView key={`${selected} ${shown.id}`} queue={shown} />}
            </>
          );
        }}
      </Loaded>
    </Page>
  );
}
