/**
 * The Search page: the indexes that the user may read, the selected index, and its queries.
 * @module
 */
import { useEffect, useMemo, useState } from "preact/hooks";
import { usePoll } from "../../api/poll.ts";
import { useKeptState } from "../../api/session.ts";
import { Opener } from "../../ui/dialog.tsx";
import { bytes, count, percent } from "../../ui/format.ts";
import { Badge, Card, Page } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { type Bytes, shortened } from "../data/bytes.ts";
import { DataInfoPage } from "../data/parts.tsx";
import { Redis } from "../data/redis.ts";
import { NewIndex } from "./changes.tsx";
import { IndexDetails, prefixesOf } from "./details.tsx";
import { type Index, type IndexInfo, loadIndexes } from "./indexes.ts";
import { everything, QueryCard } from "./query.tsx";

const note = "An index is shown only if your user may read all the keys that it covers.";

function StateBadge({ info }: Pick<Index, "info">) {
  if (typeof info === "string") return <Badge tone="warn">unknown</Badge>;
  if (info.state === "building")
    return <Badge tone="info">building, {percent(info.progress)}</Badge>;
  return <Badge tone={info.state === "ready" ? "good" : "bad"}>{info.state}</Badge>;
}

function columnsOf(selected: Index | undefined, select: (name: Bytes) => void): Column<Index>[] {
  const known =
    (cell: (info: IndexInfo) => ReturnType<Column<Index>["cell"]>) =>
    ({ info }: Index) =>
      typeof info === "string" ? "–" : cell(info);
  const named = (index: Index) => (
    <div class="row row-name">
      <button type="button" aria-pressed={index === selected} onClick={() => select(index.name)}>
        {shortened(index.name, 120)}
      </button>
    </div>
  );
  const documents = ({ state, documents: found }: IndexInfo) =>
    state === "building" ? `${count(found)} so far` : count(found);
  const failures = ({ failures: failed }: IndexInfo) =>
    failed === 0 ? "0" : <Badge tone="warn">{count(failed)}</Badge>;
  return [
    { title: "Index", cell: named },
    { title: "State", cell: ({ info }) => <StateBadge info={info} /> },
    { title: "Keys", cell: known((info) => <code class="datum">{prefixesOf(info)}</code>) },
    { title: "Documents", kind: "number", cell: known(documents) },
    { title: "Not indexed", kind: "number", cell: known(failures) },
    { title: "Memory", kind: "number", cell: known((info) => bytes(info.memoryBytes)) },
  ];
}

function NoIndexes() {
  return (
    <div class="card">
      <Empty icon="search" title="No indexes">
        <p>An index finds hashes and JSON documents by their text, tags, numbers or vectors.</p>
      </Empty>
    </div>
  );
}

function Indexes({ info }: Pick<Redis, "info">) {
  const redis = useMemo(() => new Redis(info, 0), [info]);
  const [view, setView] = useKeptState("search", { name: "", submitted: everything });
  const [isBuilding, setBuilding] = useState(false);
  const poll = usePoll(() => loadIndexes(redis), [], isBuilding ? 1000 : 5000);
  const builds = ({ info: one }: Index) => typeof one !== "string" && one.state === "building";
  useEffect(() => setBuilding(poll.data?.some(builds) === true), [poll.data]);
  const select = (name: Bytes) => setView({ name, submitted: everything });
  const create = (
    <Opener
      kind="primary"
      icon="plus"
      lacks={redis.lacks("FT.CREATE")}
      dialog={(close) => <NewIndex redis={redis} onDone={select} onClose={close} />}
    >
      New index
    </Opener>
  );
  const content = (indexes: readonly Index[]) => {
    if (indexes.length === 0) return <NoIndexes />;
    const index = indexes.find(({ name }) => name === view.name) ?? indexes[0];
    const { name, info: details } = index;
    return (
      <>
        <Card title="Indexes">
          <Table
            label="Indexes"
            columns={columnsOf(index, select)}
            rows={indexes}
            rowKey={(one) => one.name}
            empty="No indexes"
          />
        </Card>
        <IndexDetails key={`index ${name}`} redis={redis} index={index} />
        {typeof details !== "string" && details.state === "ready" && (
          <QueryCard
            key={`query ${name}`}
            redis={redis}
            name={name}
            info={details}
            submitted={name === view.name ? view.submitted : everything}
            submit={(submitted) => setView({ name, submitted })}
          />
        )}
      </>
    );
  };
  return (
    <Page title="Search" note={note} actions={create}>
      <Loaded poll={poll}>{content}</Loaded>
    </Page>
  );
}

export const Search = () => <DataInfoPage title="Search" note={note} view={Indexes} />;
