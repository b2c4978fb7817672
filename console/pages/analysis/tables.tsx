/**
 * The tables of an analysis.
 * @module
 */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Button, Tabs } from "../../ui/controls.tsx";
import { bytes, count, duration } from "../../ui/format.ts";
import { Card } from "../../ui/layout.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { type Bytes, shortened } from "../data/bytes.ts";
import { KeyLink } from "../data/key-link.tsx";
import { TypeBadge } from "../data/type-badge.tsx";
import { type Folder, type KeyFacts, Sum, type Tally, ttlRanges } from "./tally.ts";

const foldersShownMax = 25;
const orders = [
  ["bytes", "By size"],
  ["keys", "By keys"],
] as const;
type Order = (typeof orders)[number][0];

interface Row {
  readonly id: string;
  readonly label: ComponentChildren;
  readonly sum: Sum;
}

function Share({ part }: { part: number }) {
  const text = part > 0 && part < 0.005 ? "< 1" : Math.round(100 * (part || 0));
  return (
    <span class="share">
      <span>{text} %</span>
      <span class="bar">
        <i style={{ width: `${100 * (part || 0)}%` }} />
      </span>
    </span>
  );
}

function columnsOf(title: string, whole: Sum, order: Order): Column<Row>[] {
  return [
    { title, cell: ({ label }) => label },
    { title: "Keys", kind: "number", cell: ({ sum }) => count(sum.keys) },
    { title: "Size", kind: "number", cell: ({ sum }) => bytes(sum.bytes) },
    {
      title: order === "bytes" ? "Share of size" : "Share of keys",
      cell: ({ sum }) => <Share part={sum[order] / whole[order]} />,
    },
  ];
}

function Sums(props: { title: string; rows: readonly Row[]; columns: readonly Column<Row>[] }) {
  const { title, rows, columns } = props;
  return (
    <Table label={title} columns={columns} rows={rows} rowKey={({ id }) => id} empty="No keys." />
  );
}

function total(sums: readonly Sum[]): Sum {
  const all = new Sum();
  for (const sum of sums)
    for (const figure of ["keys", "bytes", "expiring"] as const) all[figure] += sum[figure];
  return all;
}

function rowsOf(folder: Folder, order: Order, enter: (prefix: Bytes) => void): Row[] {
  const sorted = [...folder.children].sort(([, one], [, other]) => other[order] - one[order]);
  const rows = sorted.slice(0, foldersShownMax).map(([prefix, sum]): Row => {
    const name = <bdi>{shortened(prefix, 120)}</bdi>;
    const isLeaf = sum.children.size === 0;
    const label = isLeaf ? (
      <span class="mono">{name}</span>
    ) : (
      <button type="button" class="key-link mono" onClick={() => enter(prefix)}>
        {name}
      </button>
    );
    return { id: `folder ${prefix}`, label, sum };
  });
  const smaller = total(sorted.slice(foldersShownMax).map(([, sum]) => sum));
  const rest = [
    { id: "own", label: "Keys without a further prefix", sum: folder.own },
    {
      id: "smaller",
      label: `${count(sorted.length - rows.length)} smaller prefixes`,
      sum: smaller,
    },
    { id: "untracked", label: "Prefixes that are too many to compare", sum: folder.untracked },
  ];
  return [...rows, ...rest.filter(({ sum }) => sum.keys > 0)];
}

/** @param props.suffix - Added to each title, to say that the figures are partial. */
export function Prefixes({ tally, suffix }: { tally: Tally; suffix: string }) {
  const [path, setPath] = useState<readonly Bytes[]>([]);
  const [order, setOrder] = useState<Order>("bytes");
  const folder = path.reduce((parent, prefix) => parent.children.get(prefix) ?? parent, tally.root);
  const expiring: Column<Row> = {
    title: "With a TTL",
    kind: "number",
    cell: ({ sum }) => count(sum.expiring),
  };
  const place = path.at(-1);
  const actions = (
    <>
      {place !== undefined && <Button onClick={() => setPath(path.slice(0, -1))}>Up</Button>}
      <Tabs label="Order" value={order} onValue={setOrder} options={orders} />
    </>
  );
  return (
    <Card
      title={`Prefixes${suffix}`}
      note={place === undefined ? "Colons divide the names." : `In ${shortened(place, 120)}`}
      actions={actions}
    >
      <Sums
        title="Prefixes"
        columns={columnsOf("Prefix", folder, order).toSpliced(2, 0, expiring)}
        rows={rowsOf(folder, order, (prefix) => setPath([...path, prefix]))}
      />
    </Card>
  );
}

export function Distributions({ tally, suffix }: { tally: Tally; suffix: string }) {
  const types = [...tally.byType]
    .sort(([, one], [, other]) => other.bytes - one.bytes)
    .map(([type, sum]) => ({ id: type, label: <TypeBadge type={type} />, sum }));
  const ttls = ttlRanges
    .map(([label], n) => ({ id: label, label, sum: tally.byTtl[n] }))
    .filter(({ sum }) => sum.keys > 0);
  return (
    <div class="grid distributions">
      <Card title={`Types${suffix}`}>
        <Sums title="Types" columns={columnsOf("Type", tally.root, "bytes")} rows={types} />
      </Card>
      <Card title={`Times to live${suffix}`}>
        <Sums
          title="Times to live"
          columns={columnsOf("Expires", tally.root, "bytes")}
          rows={ttls}
        />
      </Card>
    </div>
  );
}

export function Biggest(props: { tally: Tally; suffix: string; database: number }) {
  const columns: Column<KeyFacts>[] = [
    { title: "Key", cell: ({ name }) => <KeyLink database={props.database} name={name} /> },
    { title: "Type", cell: ({ type }) => <TypeBadge type={type} /> },
    { title: "Size", kind: "number", cell: (key) => bytes(key.bytes) },
    {
      title: "Expires in",
      kind: "number",
      cell: ({ ttlMs }) => (ttlMs < 0 ? "–" : duration(ttlMs)),
    },
  ];
  return (
    <Card title={`Biggest keys${props.suffix}`}>
      <Table
        label="Biggest keys"
        columns={columns}
        rows={props.tally.biggest}
        rowKey={({ name }) => name}
        empty="No keys."
      />
    </Card>
  );
}
