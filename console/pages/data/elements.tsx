/**
 * The elements of a key, a page at a time.
 * @module
 */
import { useState } from "preact/hooks";
import { usePoll } from "../../api/poll.ts";
import { Button, Select, Tabs } from "../../ui/controls.tsx";
import { bytes, count } from "../../ui/format.ts";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import type { Bytes } from "./bytes.ts";
import type { Collection, Row } from "./collection.ts";
import { noFilter } from "./filter.ts";
import { ActionButton } from "./forms.tsx";
import { FilterKind, Pager, SearchField } from "./parts.tsx";
import { excerpt, type Redis, type Reply } from "./redis.ts";

const sizes = [1, 10, 50, 200].map((size) => [size, `${size} per page`] as const);
const cellBytesMax = 160;

function Cell({ cell }: { cell: Reply | string }) {
  if (typeof cell === "string") {
    const [first, second] = cell.split("\n");
    return (
      <span class="whole">
        {first} {second && <small class="muted">{second}</small>}
      </span>
    );
  }
  if (cell.kind === "nil" || cell.kind === "error") return <span class="muted">–</span>;
  return (
    <span class="datum mono">
      {cell.length >= 1024 && <span class="muted">{bytes(cell.length)} · </span>}
      <bdi>{excerpt(cell, cellBytesMax)}</bdi>
    </span>
  );
}

const nameOf = ({ cells: [first] }: Row): string =>
  typeof first === "string" ? first.split("\n")[0] : excerpt(first, 60);

function columnsOf(titles: readonly string[], redis: Redis, enter: (row: Row) => void) {
  const columns = titles.map((title, n): Column<Row> => {
    const cell = (row: Row) => <Cell cell={row.cells[n]} />;
    return title.endsWith("#")
      ? { title: title.slice(0, -1), cell, kind: "number" }
      : { title, cell };
  });
  const buttons = (row: Row) => (
    <>
      {row.inner && (
        <Button small label={`Open ${nameOf(row)}`} onClick={() => enter(row)}>
          Open
        </Button>
      )}
      {row.actions.map((action) => (
        <ActionButton
          key={action.title}
          redis={redis}
          action={action}
          label={`${action.title} ${nameOf(row)}`}
        />
      ))}
    </>
  );
  return [...columns, { title: "Actions", cell: buttons, kind: "actions" } as const];
}

function Pages(props: { redis: Redis; collection: Collection; enter: (row: Row) => void }) {
  const { collection, redis } = props;
  const { title, orders, add } = collection;
  const [view, setView] = useState({ search: noFilter, size: 50, isReversed: false });
  const [path, setPath] = useState<Bytes[]>([]);
  const from = path.at(-1) ?? null;
  const poll = usePoll(() => collection.page({ ...view, from }), [view, from], null);
  const change = (changed: Partial<typeof view>) => {
    setView({ ...view, ...changed });
    setPath([]);
  };
  const { rows: found, next = null, unlisted = 0 } = poll.data ?? {};
  // The last page of a search may well be empty.
  const isEmptied = found?.length === 0 && view.search.text === "";
  const further = path.length > 0 ? "further " : "";
  const nothing =
    next === null ? `No ${further}${title.toLowerCase()} found.` : "Nothing found so far.";
  return (
    <>
      <div class="toolbar">
        {collection.search && (
          <SearchField
            label={collection.search}
            onSearch={(_, text) => change({ search: { ...view.search, text } })}
          />
        )}
        {collection.findsNames && (
          <FilterKind
            literal="Text"
            filter={view.search}
            onValue={(isPattern) => change({ search: { ...view.search, isPattern } })}
          />
        )}
        {orders && (
          <Select
            label="Order"
            value={view.isReversed}
            onValue={(isReversed) => change({ isReversed })}
            options={orders.map((order, n) => [n === 1, order] as const)}
          />
        )}
        {add && <ActionButton redis={redis} action={add} icon="plus" small={false} />}
      </div>
      <Loaded poll={poll}>
        {({ rows }) => (
          <Table
            label={title}
            empty={nothing}
            rowKey={({ id }) => id}
            rows={rows}
            columns={columnsOf(collection.columns, redis, props.enter)}
          />
        )}
      </Loaded>
      {next === null && unlisted > 0 && (
        <p class="muted">{count(unlisted)} more are too many to be shown.</p>
      )}
      <Pager path={path} next={next} setPath={setPath} isEmpty={isEmptied}>
        <Select
          label="Page size"
          value={view.size}
          onValue={(size) => change({ size })}
          options={sizes}
        />
      </Pager>
    </>
  );
}

export function Elements(props: { redis: Redis; collections: readonly Collection[] }) {
  const { collections } = props;
  const [shown, setShown] = useState(0);
  const [entered, setEntered] = useState<Row | null>(null);
  if (entered?.inner !== undefined)
    return (
      <>
        <div class="row">
          <Button small onClick={() => setEntered(null)}>
            All {collections[shown].title.toLowerCase()}
          </Button>
          <h3 class="mono">{nameOf(entered)}</h3>
        </div>
        <Elements {...props} collections={entered.inner} />
      </>
    );
  const options = collections.map(({ title }, n) => [n, title] as const);
  return (
    <>
      {options.length > 1 && (
        <Tabs label="Part" value={shown} onValue={setShown} options={options} />
      )}
      <Pages key={shown} {...props} collection={collections[shown]} enter={setEntered} />
    </>
  );
}
