/**
 * The elements of a key, a page at a time.
 * @module
 */
import { useState } from "preact/hooks";
import { usePoll } from "../../api/poll.ts";
import { Button, Select, Tabs } from "../../ui/controls.tsx";
import { bytes } from "../../ui/format.ts";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { type Bytes, shortened } from "./bytes.ts";
import type { Collection, Row } from "./collection.ts";
import { ActionButton } from "./forms.tsx";
import { Pager, SearchField, useReload } from "./parts.tsx";
import type { Redis, Reply } from "./redis.ts";

const sizes = [1, 10, 50, 200].map((size) => [size, `${size} per page`] as const);
const cellBytesMax = 160;

export interface Editing {
  redis: Redis;
  /** Incremented when the key must be reloaded. */
  version: number;
  onDone: () => void;
}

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
      <bdi>{shortened(cell.text, cellBytesMax)}</bdi>
    </span>
  );
}

const nameOf = ({ cells: [first] }: Row): string =>
  typeof first === "string" ? first.split("\n")[0] : shortened(first.text, 60);

function columnsOf(titles: readonly string[], editing: Editing, enter: (row: Row) => void) {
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
          redis={editing.redis}
          onDone={editing.onDone}
          action={action}
          label={`${action.title} ${nameOf(row)}`}
        />
      ))}
    </>
  );
  return [...columns, { title: "Actions", cell: buttons, kind: "actions" } as const];
}

function Pages(props: Editing & { collection: Collection; enter: (row: Row) => void }) {
  const { collection, redis, version, onDone } = props;
  const { title, orders, add } = collection;
  const [view, setView] = useState({ search: "", size: 50, isReversed: false });
  const [path, setPath] = useState<Bytes[]>([]);
  const from = path.at(-1) ?? null;
  const poll = usePoll(() => collection.page({ ...view, from }), [view, from], null);
  useReload(poll, version);
  const change = (changed: Partial<typeof view>) => {
    setView({ ...view, ...changed });
    setPath([]);
  };
  const next = poll.data?.next ?? null;
  const nothing = next === null ? `No ${title.toLowerCase()} found.` : "Nothing found so far.";
  return (
    <>
      <div class="toolbar">
        {collection.search && (
          <SearchField label={collection.search} onSearch={(search) => change({ search })} />
        )}
        {orders && (
          <Select
            label="Order"
            value={view.isReversed}
            onValue={(isReversed) => change({ isReversed })}
            options={orders.map((order, n) => [n === 1, order] as const)}
          />
        )}
        {add && (
          <ActionButton redis={redis} onDone={onDone} action={add} icon="plus" small={false} />
        )}
      </div>
      <Loaded poll={poll}>
        {({ rows }) => (
          <Table
            label={title}
            empty={nothing}
            rowKey={({ id }) => id}
            rows={rows}
            columns={columnsOf(collection.columns, props, props.enter)}
          />
        )}
      </Loaded>
      <Pager path={path} next={next} setPath={setPath}>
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

export function Elements(props: Editing & { collections: readonly Collection[] }) {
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
