/**
 * The query form of an index, and one page of its results.
 * @module
 */
import { useState } from "preact/hooks";
import { usePoll } from "../../api/poll.ts";
import { Button, Field, Select } from "../../ui/controls.tsx";
import { count, plural } from "../../ui/format.ts";
import { Card } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { type Bytes, shortened } from "../data/bytes.ts";
import { KeyLink } from "../data/key-link.tsx";
import { Pager } from "../data/parts.tsx";
import { excerpt, isCut, type Redis } from "../data/redis.ts";
import type { IndexInfo } from "./indexes.ts";
import {
  type Hit,
  hitsPerPage,
  type Parameter,
  parameterNames,
  parameterOf,
  type Query,
  type Results,
  runQuery,
  similarTo,
} from "./request.ts";

/** A query that was submitted, with one entry in `path` for each page before the current one. */
interface Submitted {
  readonly query: Query;
  readonly path: readonly string[];
}

export const everything: Submitted = {
  query: { text: "*", parameters: new Map(), sortBy: "", isDescending: false },
  path: [],
};

const vectorKinds = [
  ["numbers", "A list of numbers"],
  ["document", "The vector of a key"],
] as const;
const directions = [
  [false, "Ascending"],
  [true, "Descending"],
] as const;
const examples = "For example: red shoes, @color:{red}, @price:[10 100], or $name for a parameter.";

function ParameterField(props: { name: string; value: Parameter; set: (to: Parameter) => void }) {
  const { name, value: parameter, set } = props;
  const { kind, value } = parameter;
  const placeholder = { text: "", numbers: "0.12, -0.5, …", document: "The name of a key" }[kind];
  return (
    <div class="form-row">
      <Field
        mono
        label={`Parameter $${name}`}
        placeholder={placeholder}
        value={value}
        onValue={(edited) => set({ kind, value: edited })}
      />
      {kind !== "text" && (
        <Select
          label={`Source of $${name}`}
          value={kind}
          onValue={(chosen) => set({ kind: chosen, value })}
          options={vectorKinds}
        />
      )}
    </div>
  );
}

function QueryForm(props: { info: IndexInfo; initial: Query; onRun: (query: Query) => void }) {
  const { info, initial, onRun } = props;
  const [query, setQuery] = useState(initial);
  const change = (changed: Partial<Query>) => setQuery({ ...query, ...changed });
  const sortable = info.fields.filter(({ type }) => type !== "VECTOR" && type !== "GEO");
  const submit = (event: Event) => {
    event.preventDefault();
    onRun({ ...query });
  };
  return (
    <form class="stack" onSubmit={submit}>
      <div class="form-row">
        <Field mono label="Query" value={query.text} onValue={(text) => change({ text })} />
        <Select
          label="Sort by"
          value={query.sortBy}
          onValue={(sortBy) => change({ sortBy })}
          options={[
            ["", "Best match"],
            ...sortable.map(({ name }) => [name, `@${shortened(name, 40)}`] as const),
          ]}
        />
        {query.sortBy !== "" && (
          <Select
            label="Order"
            value={query.isDescending}
            onValue={(isDescending) => change({ isDescending })}
            options={directions}
          />
        )}
        <Button submit kind="primary" icon="search">
          Run
        </Button>
      </div>
      {parameterNames(query.text).map((name) => (
        <ParameterField
          key={name}
          name={name}
          value={parameterOf(info, query, name)}
          set={(to) => change({ parameters: new Map(query.parameters).set(name, to) })}
        />
      ))}
    </form>
  );
}

function columnsOf(results: Results, onSimilar: ((key: Bytes) => void) | null): Column<Hit>[] {
  const rounded = (value: number): string => String(Number(value.toPrecision(4)));
  const [distance, ...rest] = results.columns;
  const rank: Column<Hit> = results.hasDistance
    ? { title: "Distance", cell: (hit) => rounded(Number(hit.values.get(distance)?.text)) }
    : { title: "Score", cell: ({ score }) => rounded(score) };
  const values = (results.hasDistance ? rest : results.columns).map((name) => ({
    title: `@${shortened(name, 40)}`,
    cell: (hit: Hit) => {
      const value = hit.values.get(name);
      return value ? <bdi class="datum">{excerpt(value, 300)}</bdi> : "–";
    },
  }));
  const named = ({ key }: Hit) =>
    isCut(key) ? (
      <bdi class="mono">{excerpt(key, 120)}</bdi>
    ) : (
      <KeyLink database={0} name={key.text} />
    );
  const similar = ({ key }: Hit) => (
    <Button
      small
      label={`Similar to ${excerpt(key, 60)}`}
      disabled={isCut(key)}
      onClick={() => onSimilar?.(key.text)}
    >
      Similar
    </Button>
  );
  return [
    { title: "Key", cell: named },
    { ...rank, kind: "number" },
    ...values,
    ...(onSimilar === null ? [] : [{ title: "Actions", kind: "actions", cell: similar } as const]),
  ];
}

function summaryOf({ total, hits }: Results, page: number): string {
  if (hits.length === total) return plural(total, "result");
  if (hits.length === 0) return `${plural(total, "result")} on earlier pages`;
  const first = page * hitsPerPage;
  return `Results ${count(first + 1)} to ${count(first + hits.length)} of ${count(total)}`;
}

interface QueryProps {
  redis: Redis;
  name: Bytes;
  info: IndexInfo;
  submitted: Submitted;
  submit: (submitted: Submitted) => void;
}

export function QueryCard({ redis, name, info, submitted, submit }: QueryProps) {
  const { query, path } = submitted;
  const page = path.length;
  const load = () => runQuery(redis, { name, info }, query, page);
  const poll = usePoll(load, [query, page], null);
  const [round, setRound] = useState(0);
  const run = (next: Query) => submit({ query: next, path: [] });
  const vectorField = info.fields.find(({ type }) => type === "VECTOR");
  const findSimilar = (key: Bytes) => {
    if (vectorField !== undefined) run(similarTo(key, vectorField));
    setRound(round + 1);
  };
  return (
    <Card title="Query" note={examples}>
      <QueryForm key={round} info={info} initial={query} onRun={run} />
      <Loaded poll={poll}>
        {(results) => (
          <>
            <Table
              label="Results"
              columns={columnsOf(results, vectorField === undefined ? null : findSimilar)}
              rows={results.hits}
              rowKey={({ key }) => key.text}
              empty="No document matches."
            />
            {results.omittedFields > 0 && (
              <p class="muted">
                Not shown: {plural(results.omittedFields, "more field")}. Open a key to see all.
              </p>
            )}
            <Pager
              isEmpty={results.hits.length === 0}
              path={path}
              setPath={(next) => submit({ query, path: next })}
              next={(page + 1) * hitsPerPage < results.total ? "" : null}
            >
              <span role="status">{summaryOf(results, page)}</span>
            </Pager>
          </>
        )}
      </Loaded>
    </Card>
  );
}
