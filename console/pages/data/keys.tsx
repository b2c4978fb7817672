/**
 * The keys that a search finds, as a tree of prefixes or as a list.
 * @module
 */
import { useMemo, useRef, useState } from "preact/hooks";
import { usePoll } from "../../api/poll.ts";
import { Button, Select, Tabs } from "../../ui/controls.tsx";
import { count, duration, plural } from "../../ui/format.ts";
import { Icon } from "../../ui/icon.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { type Bytes, escaped, shortened } from "./bytes.ts";
import { DeleteMatches } from "./delete-matches.tsx";
import { typeOptions } from "./key.tsx";
import { SearchField } from "./parts.tsx";
import type { Redis } from "./redis.ts";
import { firstScan, type Scan, type Search, scanOn } from "./scan.ts";
import { literally, rowsPerStep, sortedNames, type TreeRow, treeRows } from "./tree.ts";
import { TypeBadge } from "./type-badge.tsx";

/** Maximum number of names that the page keeps. */
const namesMax = 100_000;

interface KeysProps {
  redis: Redis;
  selected: Bytes | null;
  onSelect: (name: Bytes) => void;
  /** The keys that this page has created (true) or deleted. */
  edits: ReadonlyMap<Bytes, boolean>;
  /** Incremented when the selected key may have changed. */
  version: number;
  /** Incremented when the search must restart. */
  round: number;
  onRefresh: () => void;
}

/** The type and TTL of each visible key, which are loaded only once. */
function useFacts({ redis, selected, version }: KeysProps, rows: readonly TreeRow[]) {
  const [known] = useState(() => new Map<Bytes, { type: string; endMs: number }>());
  const load = async () => {
    const names = rows
      .filter(({ kind, path }) => kind === "key" && (!known.has(path) || path === selected))
      .map(({ path }) => path);
    const replies = await redis.all(["TYPE", "PTTL"].flatMap((c) => names.map((n) => [c, n])));
    for (const [n, name] of names.entries()) {
      const ttlMs = Number(replies[names.length + n].text);
      const type = replies[n].kind === "status" ? replies[n].text : "none";
      known.set(name, { type, endMs: ttlMs >= 0 ? Date.now() + ttlMs : 0 });
    }
    return known;
  };
  usePoll(load, [rows, version], null);
  return known;
}

/** The arrow keys move the focus, and open or close a folder. */
function moveFocus(event: KeyboardEvent): void {
  const list = event.currentTarget as HTMLElement;
  const entries = [...list.querySelectorAll<HTMLElement>(".entry")];
  const at = entries.indexOf(event.target as HTMLElement);
  const steps = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: entries.length - 1 };
  const closed = { ArrowRight: "false", ArrowLeft: "true" }[event.key];
  if (event.key in steps) entries[steps[event.key as keyof typeof steps]]?.focus();
  else if (closed !== undefined && entries[at]?.ariaExpanded === closed) entries[at].click();
  else return;
  event.preventDefault();
}

interface TreeProps extends KeysProps {
  names: readonly Bytes[];
  isFlat: boolean;
  /** See `treeRows`. */
  shown: ReadonlyMap<Bytes, number>;
  setShown: (shown: ReadonlyMap<Bytes, number>) => void;
  /** Searches for a pattern. Null if all keys have been found. */
  narrow: ((pattern: Bytes) => void) | null;
}

function Tree(props: TreeProps) {
  const { names, isFlat, shown, setShown, selected, narrow } = props;
  const [focused, setFocused] = useState("");
  const rows = useMemo(() => treeRows(names, shown, isFlat), [names, shown, isFlat]);
  const facts = useFacts(props, rows);
  const amount = narrow === null ? "" : "at least ";
  const idOf = ({ kind, path }: TreeRow) => `${kind} ${path}`;
  // The whole tree is a single tab stop.
  const stop = rows.find((row) => idOf(row) === focused) ?? rows[0];
  const press = ({ kind, path, isOpen }: TreeRow) => {
    const more = (shown.get(path) || rowsPerStep) + rowsPerStep;
    if (kind === "key") props.onSelect(path);
    else setShown(new Map(shown).set(path, kind === "more" ? more : isOpen ? 0 : rowsPerStep));
  };
  if (rows.length === 0)
    return <Empty title={narrow === null ? "No keys found." : "No keys found so far."} />;
  return (
    <ul class="tree" onKeyDown={moveFocus}>
      {rows.map((row) => {
        const { kind, path, label } = row;
        const { type = "none", endMs = 0 } = (kind === "key" && facts.get(path)) || {};
        return (
          <li key={idOf(row)} style={{ "--depth": row.depth }}>
            <button
              type="button"
              class={`entry ${kind}`}
              tabIndex={row === stop ? 0 : -1}
              aria-expanded={kind === "folder" ? row.isOpen : undefined}
              aria-current={kind === "key" && path === selected}
              onFocus={() => setFocused(idOf(row))}
              onClick={() => press(row)}
            >
              {kind === "folder" && <Icon name="right" />}
              <bdi class={kind === "more" ? "" : "mono"}>
                {kind === "more" ? `Show more (${count(row.count)})` : shortened(label, 120)}
              </bdi>
              {kind === "folder" && <small class="muted">{amount + count(row.count)}</small>}
              {endMs > Date.now() && <small class="muted">{duration(endMs - Date.now())}</small>}
              {type !== "none" && <TypeBadge type={type} />}
            </button>
            {row.isOpen && narrow !== null && (
              <Button
                small
                kind="quiet"
                icon="search"
                label={`Search only in ${shortened(path, 60)}`}
                onClick={() => narrow(`${literally(path)}*`)}
              />
            )}
          </li>
        );
      })}
    </ul>
  );
}

/** Runs one search step initially, and another on each `reload`. */
function useScan({ redis, round }: KeysProps, search: Search) {
  const state = useMemo(() => ({ scan: undefined as Scan | undefined }), [search, round]);
  const [isBusy, setBusy] = useState(true);
  const [, redraw] = useState<Scan>();
  const drawnMs = useRef(0);
  const step = async ({ signal }: { signal?: AbortSignal }) => {
    setBusy(true);
    try {
      state.scan ??= await firstScan(redis, search);
      for await (const scan of scanOn(redis, search, state.scan)) {
        if (signal?.aborted) break;
        state.scan = scan;
        if (Date.now() - drawnMs.current < 300) continue;
        drawnMs.current = Date.now();
        redraw(scan);
      }
      return state.scan;
    } finally {
      if (!signal?.aborted) setBusy(false);
    }
  };
  const poll = usePoll(step, [state], null);
  return { ...poll, data: state.scan?.names.size ? state.scan : poll.data, isBusy };
}

/** A deleted key cannot be found, but it can be opened by its name to see its past. */
function OpenDeleted(props: Pick<KeysProps, "onSelect"> & { name: Bytes; found: Bytes[] }) {
  const { name, found, onSelect } = props;
  if (/^$|[:*]$/.test(name) || found.includes(name)) return null;
  return (
    <Button small icon="history" needs="status" onClick={() => onSelect(name)}>
      Open as a deleted key
    </Button>
  );
}

function summaryOf({ cursors, skipped }: Scan, found: number): string {
  const long = skipped === 0 ? "" : `, and ${count(skipped)} whose names are too long to show`;
  const isFull = cursors.size > 0 && found >= namesMax;
  const advice = isFull ? ". Narrow the search to see others." : "";
  return `${cursors.size > 0 ? "So far" : "Found"}: ${plural(found, "key")}${long}${advice}`;
}

const layouts = [false, true].map((isFlat) => [isFlat, isFlat ? "List" : "Tree"] as const);

export function Keys(props: KeysProps) {
  const { redis, edits, onRefresh } = props;
  const [search, setSearch] = useState<Search>({ text: "", type: "" });
  const [isFlat, setFlat] = useState(false);
  const [shown, setShown] = useState<TreeProps["shown"]>(new Map());
  const [isAsking, ask] = useState(false);
  const poll = useScan(props, search);
  const scan = poll.data;
  const names = useMemo(() => {
    const all = new Set([...(scan?.names ?? []), ...edits.keys()]);
    return sortedNames([...all].filter((name) => edits.get(name) !== false));
  }, [scan?.names, edits]);
  const change = (changed: Partial<Search>) => {
    setSearch({ ...search, ...changed });
    setShown(new Map());
    onRefresh();
  };
  const find = (text: Bytes) => change({ text });
  const narrow = scan?.cursors.size === 0 ? null : find;
  const mayDelete = search.text !== "" && names.length > 1 && redis.permits("DEL");
  return (
    <section class="card keys" aria-label="Keys">
      <div class="toolbar">
        <SearchField label="Prefix or pattern" initial={escaped(search.text)} onSearch={find} />
      </div>
      <div class="toolbar">
        <Select
          label="Key type"
          value={search.type}
          onValue={(type) => change({ type })}
          options={[["", "All types"], ...typeOptions]}
        />
        <Tabs label="Layout" value={isFlat} onValue={setFlat} options={layouts} />
        <Button icon="refresh" label="Refresh keys" onClick={onRefresh} />
      </div>
      <Loaded poll={poll}>
        {() => (
          <Tree
            key={props.round}
            {...props}
            names={names}
            isFlat={isFlat}
            shown={shown}
            setShown={setShown}
            narrow={narrow}
          />
        )}
      </Loaded>
      {scan !== undefined && (
        <footer class="row">
          <small class="muted found" role="status">
            {summaryOf(scan, names.length)}
          </small>
          {narrow !== null && names.length < namesMax && (
            <Button small disabled={poll.isBusy} onClick={poll.reload}>
              {poll.isBusy && <span class="spinner" />} Search further
            </Button>
          )}
          <OpenDeleted name={search.text} found={names} onSelect={props.onSelect} />
          {mayDelete && (
            <Button small icon="trash" label="Delete the matching keys" onClick={() => ask(true)} />
          )}
        </footer>
      )}
      {isAsking && (
        <DeleteMatches
          redis={redis}
          search={search}
          onDone={onRefresh}
          onClose={() => ask(false)}
        />
      )}
    </section>
  );
}
