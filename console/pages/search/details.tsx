/**
 * One index: its definition, its state and its schema.
 * @module
 */
import { Clipped } from "../../ui/clipped.tsx";
import { Opener } from "../../ui/dialog.tsx";
import { count, percent, plural } from "../../ui/format.ts";
import { Badge, Banner, Card, Facts, Progress } from "../../ui/layout.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { type Bytes, escaped, quoted, shortened } from "../data/bytes.ts";
import { KeyLink } from "../data/key-link.tsx";
import type { Redis } from "../data/redis.ts";
import { DropIndex } from "./changes.tsx";
import type { Index, IndexField, IndexInfo } from "./indexes.ts";

const code = (text: Bytes) => (
  <span class="mono">
    <Clipped text={shortened(text, Infinity)} max={200} />
  </span>
);
const word = (text: Bytes): string => (/^[\w.]+$/.test(text) ? text : quoted(text));

const fieldColumns: readonly Column<IndexField>[] = [
  { title: "Field", cell: ({ name }) => code(`@${name}`) },
  { title: "Type", cell: ({ type }) => <Badge>{type}</Badge> },
  { title: "Source", cell: ({ source }) => code(source) },
  { title: "Options", cell: ({ options }) => <code>{options.map(word).join(" ")}</code> },
];

/** As New index accepts them: a prefix with special characters is quoted. */
export const prefixesOf = ({ prefixes }: IndexInfo): string =>
  prefixes
    .map((prefix) => (/[ ,*"'\\]/.test(escaped(prefix)) ? quoted(prefix) : `${escaped(prefix)}*`))
    .join(", ");

function Problems({ info }: { info: IndexInfo }) {
  const { state, progress, failures, lastFailure } = info;
  return (
    <>
      {state === "building" && (
        <Progress label="Building the index" part={progress} note={percent(progress)} />
      )}
      {state === "discarded" && (
        <Banner tone="bad" title="The node discarded this index, so its queries fail.">
          No document was lost. Raise <code>search-bytes-max</code> or drop another index, and the
          node will build it again.
        </Banner>
      )}
      {state === "suspended" && (
        <Banner tone="bad" title="The node suspended this index, so its queries fail.">
          No document was lost. The error of a query gives the reason, and says how to drop or
          resume the index.
        </Banner>
      )}
      {failures > 0 && (
        <Banner tone="warn" title={`${plural(failures, "document")} cannot be indexed.`}>
          Queries do not find such a document until it is corrected.
          {lastFailure !== null && (
            <p>
              The latest is <KeyLink database={0} name={lastFailure.key} />:{" "}
              <Clipped text={escaped(lastFailure.reason)} max={400} />
            </p>
          )}
        </Banner>
      )}
    </>
  );
}

function Definition({ info }: { info: IndexInfo }) {
  const filter = info.filter === null ? [] : [["Filter", code(info.filter)] as const];
  const covered = info.keyType === "JSON" ? "JSON documents" : "Hashes";
  return (
    <>
      <Problems info={info} />
      <Facts
        rows={[
          [
            covered,
            <code key="prefixes">
              <Clipped text={prefixesOf(info)} max={400} />
            </code>,
          ],
          ...filter,
          ["Queries since the node started", count(info.queries)],
        ]}
      />
      <Table
        label="Schema"
        columns={fieldColumns}
        rows={info.fields}
        rowKey={({ name }) => name}
        empty="The index has no fields."
      />
    </>
  );
}

export function IndexDetails({ redis, index }: { redis: Redis; index: Index }) {
  const { name, info } = index;
  const drop = (
    <Opener
      small
      icon="trash"
      lacks={redis.lacks("FT.DROPINDEX")}
      dialog={(close) => <DropIndex redis={redis} index={index} onClose={close} />}
    >
      Drop index
    </Opener>
  );
  return (
    <Card title={`Index ${shortened(name, 120)}`} actions={drop}>
      {typeof info === "string" ? (
        <Banner quotes tone="bad" title={info} />
      ) : (
        <Definition info={info} />
      )}
    </Card>
  );
}
