/**
 * The keys that a search finds, as a tree of prefixes or as a list.
 * @module
 */
import { useMemo, useRef, useState } from "preact/hooks";
import { announceChange, useChangeCount } from "../../api/changes.ts";
import { usePoll } from "../../api/poll.ts";
import { Button, Select, Tabs } from "../../ui/controls.tsx";
import { count, duration, plural } from "../../ui/format.ts";
import { Icon } from "../../ui/icon.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { type Bytes, escaped, shortened } from "./bytes.ts";
import { DeleteMatches } from "./delete-matches.tsx";
import { matcherOf, noFilter, readingsOf } from "./filter.ts";
import { typeOptions } from "./key.tsx";
import { FilterKind, SearchField } from "./parts.tsx";
import type { Redis } from "./redis.ts";
import { firstScan, type Scan, type Search, scanOn } from "./scan.ts";
import { rowsPerStep, sortedNames, type TreeRow, treeRows } from "./tree.ts";
import { TypeBadge } from "./type-badge.tsx";

/** Maximum number of names that the page keeps. */
const namesMax = 100_000;

interface KeysProps {
  redis: Redis;
  selected: Bytes | null;
  onSelect: (name: Bytes) => void;
  /** The keys that are known to have appeared (true) or gone since the search began. */
  updates: ReadonlyMap<Bytes, boolean>;
  onGone: (names: readonly Bytes[]) => void;
  /** Incremented when the search must restart. */
  round: number;
  onRestart: () => void;
}

/** The type and TTL of each visible key. It reports the keys that no longer belong in the list. */
function useFacts({ redis, onGone, type: wanted }: TreeProps, rows: readonly TreeRow[]) {
  const changes = useChangeCount();
  const [known] = useState(
    () => new Map<Bytes, { type: string; endMs: number; changes: number }>(),
  );
  const load = async ({ signal }: { signal?: AbortSignal }) => {
    const names = rows
      .filter(({ kind, path }) => kind === "key" && known.get(path)?.changes !== changes)
      .map(({ path }) => path);
    const replies = await redis.all(["TYPE", "PTTL"].flatMap((c) => names.map((n) => [c, n])));
    if (signal?.aborted) return;
    const gone: Bytes[] = [];
    for (const [n, name] of names.entries()) {
      const ttlMs = Number(replies[names.length + n].text);
      const type = replies[n].kind === "status" ? replies[n].text : "";
      if (type === "none" || (type !== "" && wanted !== "" && type !== wanted)) gone.push(name);
      else known.set(name, { type, endMs: ttlMs >= 0 ? Date.now() + ttlMs : 0, changes });
    }
    if (gone.length > 0) onGone(gone);
  };
  usePoll(load, [rows], null);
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
  /** The type that the search asks for, or "". */
  type: string;
  isFlat: boolean;
  /** See `treeRows`. */
  shown: ReadonlyMap<Bytes, number>;
  setShown: (shown: ReadonlyMap<Bytes, number>) => void;
  /** Searches for a prefix. Null if all keys have been found. */
  narrow: ((prefix: Bytes) => void) | null;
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
        const { type = "", endMs = 0 } = (kind === "key" && facts.get(path)) || {};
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
              {type !== "" && <TypeBadge type={type} />}
            </button>
            {row.isOpen && narrow !== null && (
              <Button
                small
                kind="quiet"
                icon="search"
                label={`Search only in ${shortened(path, 60)}`}
                onClick={() => narrow(path)}
              />
            )}
          </li>
        );
      })}
    </ul>
  );
}

/** Runs one search step initially, and another on each `searchFurther`. */
function useScan({ redis, round }: KeysProps, search: Search) {
  const state = useMemo(
    () => ({ scan: undefined as Scan | undefined, isWanted: true }),
    [search, round],
  );
  const [isBusy, setBusy] = useState(true);
  const [, redraw] = useState<Scan>();
  const drawnMs = useRef(0);
  const step = async ({ signal }: { signal?: AbortSignal }) => {
    if (!state.isWanted) return state.scan;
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
      if (!signal?.aborted) state.isWanted = false;
      return state.scan;
    } finally {
      if (!signal?.aborted) setBusy(false);
    }
  };
  const poll = usePoll(step, [state], null);
  const searchFurther = () => {
    state.isWanted = true;
    poll.reload();
  };
  const data = state.scan?.names.size ? state.scan : poll.data;
  return { ...poll, data, isBusy, searchFurther };
}

/** A deleted key cannot be found, but it can be opened by its name to see its past. */
function OpenDeleted(props: Pick<KeysProps, "onSelect"> & { search: Search; found: Bytes[] }) {
  const { search, found, onSelect } = props;
  const names = readingsOf(search.text);
  if (search.isPattern || /^$|:$/.test(search.text) || names.some((one) => found.includes(one)))
    return null;
  return (
    <Button small icon="history" needs="status" onClick={() => onSelect(names[0])}>
      Open as a deleted key
    </Button>
  );
}

/** The rules for the first match stand for all. A deletion stops at a key that they forbid. */
function DeleteButton(props: { redis: Redis; first: Bytes; onClick: () => void }) {
  const { redis, first, onClick } = props;
  const lacks = (usePoll(() => redis.forKey(first), [first], null).data ?? redis).lacks("DEL");
  return (
    <Button small icon="trash" label="Delete the matching keys" lacks={lacks} onClick={onClick} />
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
  const { redis, updates, onRestart } = props;
  const [search, setSearch] = useState<Search>({ ...noFilter, type: "" });
  const [isFlat, setFlat] = useState(false);
  const [shown, setShown] = useState<TreeProps["shown"]>(new Map());
  const [isAsking, ask] = useState(false);
  const poll = useScan(props, search);
  const scan = poll.data;
  const names = useMemo(() => {
    const added = [...updates.keys()].filter(matcherOf(search, "start").fits);
    const all = new Set([...(scan?.names ?? []), ...added]);
    return sortedNames([...all].filter((name) => updates.get(name) !== false));
  }, [scan?.names, updates]);
  const refresh = () => {
    onRestart();
    announceChange();
  };
  const change = (changed: Partial<Search>) => {
    setSearch({ ...search, ...changed });
    setShown(new Map());
    onRestart();
  };
  const findIn = (prefix: Bytes) => change({ text: escaped(prefix), isPattern: false });
  const narrow = scan?.cursors.size === 0 ? null : findIn;
  const mayDelete = search.text !== "" && names.length > 1;
  const mayMeanPattern = !search.isPattern && names.length === 0 && /[*?[]/.test(search.text);
  return (
    <section class="card keys" aria-label="Keys">
      <div class="toolbar">
        <SearchField
          label="Prefix or pattern"
          initial={search.text}
          onSearch={(_, text) => change({ text })}
        />
        <FilterKind
          literal="Prefix"
          filter={search}
          onValue={(isPattern) => change({ isPattern })}
        />
      </div>
      <div class="toolbar">
        <Select
          label="Key type"
          value={search.type}
          onValue={(type) => change({ type })}
          options={[["", "All types"], ...typeOptions]}
        />
        <Tabs label="Layout" value={isFlat} onValue={setFlat} options={layouts} />
        <Button icon="refresh" label="Refresh keys" onClick={refresh} />
      </div>
      <Loaded poll={poll}>
        {() => (
          <Tree
            key={props.round}
            {...props}
            names={names}
            type={search.type}
            isFlat={isFlat}
            shown={shown}
            setShown={setShown}
            narrow={narrow}
          />
        )}
      </Loaded>
      {mayMeanPattern && (
        <small class="muted">A prefix is literal. Choose Pattern for wildcards.</small>
      )}
      {scan !== undefined && (
        <footer class="row">
          <small class="muted found" role="status">
            {summaryOf(scan, names.length)}
          </small>
          {narrow !== null && names.length < namesMax && (
            <Button small disabled={poll.isBusy} onClick={poll.searchFurther}>
              {poll.isBusy && <span class="spinner" />} Search further
            </Button>
          )}
          <OpenDeleted search={search} found={names} onSelect={props.onSelect} />
          {mayDelete && <DeleteButton redis={redis} first={names[0]} onClick={() => ask(true)} />}
        </footer>
      )}
      {isAsking && (
        <DeleteMatches
          redis={redis}
          search={search}
          onDone={onRestart}
          onClose={() => ask(false)}
        />
      )}
    </section>
  );
}
