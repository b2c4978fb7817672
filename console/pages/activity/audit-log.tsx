/**
 * The audit log of a node, newest first. docs/operations/audit.md describes its lines.
 * @module
 */
import { useState } from "preact/hooks";
import { nameInLine } from "../../../src/audit/names.ts";
import { usePoll } from "../../api/poll.ts";
import { Clipped } from "../../ui/clipped.tsx";
import { Field } from "../../ui/controls.tsx";
import { Badge, Card } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { escaped, utf8 } from "../data/bytes.ts";
import { Pager } from "../data/parts.tsx";
import { dataService } from "../data/redis.ts";

/** The fields of a line as text. */
type Line = Readonly<Record<string, string | undefined>>;

/** The log has its own escapes, so a backslash is shown as it is. */
const visible = (text: string): string => escaped(utf8(text)).replaceAll("\\\\", "\\");

function textOf(value: unknown): string {
  if (typeof value !== "object" || value === null) return visible(String(value));
  if (Array.isArray(value)) return value.map(textOf).join(",");
  return Object.entries(value)
    .filter(([, inner]) => inner !== "")
    .map(([name, inner]) => `${visible(name)} ${textOf(inner)}`)
    .join(", ");
}

/** Anyone with write access to the file can put anything in a line. */
function lineOf(json: string, n: number): Line {
  try {
    const fields = Object.entries(JSON.parse(json)).map(([name, value]) => {
      const isName = name === "user" || name === "subject";
      return [name, textOf(isName ? nameInLine(String(value)) : value)];
    });
    return { ...Object.fromEntries(fields), key: json };
  } catch {
    return { what: "A corrupted line", code: "unreadable", key: String(n) };
  }
}

const twoLines = (first = "–", second = "") => (
  <div class="two-lines">
    <Clipped text={first} max={120} />
    <small class="muted">
      <Clipped text={second} max={200} />
    </small>
  </div>
);

const columns: Column<Line>[] = [
  {
    title: "Time",
    cell: ({ time = "" }) => <span class="whole">{time.slice(0, 19).replace("T", " ")} UTC</span>,
  },
  { title: "Kind", cell: ({ event }) => event },
  {
    title: "Event",
    cell: ({ what, subject, detail, count }) =>
      twoLines([what, subject, count && `${count} times`].filter(Boolean).join(", "), detail),
  },
  {
    title: "Caller",
    cell: ({ user, who, from }) =>
      twoLines(user ?? who, [user && who, from].filter(Boolean).join(", ")),
  },
  {
    title: "Result",
    cell: ({ code }) => <Badge tone={code ? "bad" : "good"}>{code ?? "ok"}</Badge>,
  },
];

const searched = ["event", "what", "subject", "detail", "user", "who", "from", "code"];

export const Denials = ({ nodeId }: { nodeId: string }) => <AuditLog nodeId={nodeId} onlyDenials />;

export function AuditLog({
  nodeId,
  onlyDenials = false,
}: {
  nodeId: string;
  onlyDenials?: boolean;
}) {
  const title = onlyDenials ? "Denials" : "Audit log";
  const [path, setPath] = useState<string[]>([]);
  const [filter, setFilter] = useState("");
  const page = path.at(-1) ?? "";
  const poll = usePoll(
    (options) => dataService.getAuditLog({ nodeId, page, onlyDenials }, options),
    [page],
    page === "" ? 10_000 : null,
  );
  const fits = (line: Line) =>
    searched.some((name) => line[name]?.toLowerCase().includes(filter.toLowerCase()));
  const label = "Filter this page";
  const search = (
    <div class="toolbar">
      <Field type="search" label={label} placeholder={label} value={filter} onValue={setFilter} />
    </div>
  );
  return (
    <Card title={title} note="It contains no key names, values or passwords." actions={search}>
      <Loaded poll={poll}>
        {({ enabled, lines }) => (
          <Table
            label={title}
            rowKey={({ key = "" }) => key}
            columns={columns}
            rows={lines.map(lineOf).filter(fits)}
            empty={enabled ? "No event found on this page." : "The audit log is off."}
          />
        )}
      </Loaded>
      {poll.data?.enabled && poll.data.older === "" && (
        <p class="muted">Files that another program has compressed or renamed are not shown.</p>
      )}
      {poll.data && <Pager path={path} setPath={setPath} next={poll.data.older || null} />}
    </Card>
  );
}
