/**
 * Small components shared by the data pages.
 * @module
 */
import type { ComponentChildren, ComponentType } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { usePoll } from "../../api/poll.ts";
import { Button, Field, Tabs } from "../../ui/controls.tsx";
import { Page } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Bytes, unescaped } from "./bytes.ts";
import type { Filter } from "./filter.ts";
import { dataService, type Redis } from "./redis.ts";

/** A page that runs commands. Its view appears once the groups and the commands are known. */
export function DataInfoPage(props: {
  title: string;
  note: string;
  view: ComponentType<Pick<Redis, "info">>;
}) {
  const poll = usePoll((options) => dataService.getDataInfo({}, options), [], null);
  if (poll.data !== undefined) return <props.view info={poll.data} />;
  return (
    <Page title={props.title} note={props.note}>
      <Loaded poll={poll}>{() => null}</Loaded>
    </Page>
  );
}

/** Reloads when `version` changes, and keeps showing the old data in the meantime. */
export function useReload(poll: { reload(): void }, version: number | string): void {
  const loaded = useRef(version);
  useEffect(() => {
    if (loaded.current !== version) poll.reload();
    loaded.current = version;
  }, [version]);
}

interface SearchProps {
  label: string;
  initial?: string;
  /** Receives the bytes that the text means with its escapes, and the text as typed. */
  onSearch: (bytes: Bytes, typed: string) => void;
}

/** Searches when Enter is pressed or the field is cleared. */
export function SearchField({ label, initial = "", onSearch }: SearchProps) {
  const [text, setText] = useState(initial);
  // A deferred effect could erase what the user has typed in the meantime.
  useLayoutEffect(() => setText(initial), [initial]);
  const submit = (event: Event) => {
    event.preventDefault();
    onSearch(unescaped(text), text);
  };
  const edit = (edited: string) => {
    setText(edited);
    if (edited === "") onSearch("", "");
  };
  return (
    <form class="search" onSubmit={submit}>
      <Field type="search" label={label} placeholder={label} value={text} onValue={edit} />
      <Button submit icon="search" label="Search" />
    </form>
  );
}

/** Chooses how a search reads its text. @param props.literal - The name of the default. */
export function FilterKind(props: {
  literal: string;
  filter: Filter;
  onValue: (isPattern: boolean) => void;
}) {
  const options = [
    [false, props.literal],
    [true, "Pattern"],
  ] as const;
  return (
    <Tabs
      label="Match by"
      value={props.filter.isPattern}
      onValue={props.onValue}
      options={options}
    />
  );
}

interface PagerProps {
  /** The cursors of the pages after the first, up to the current page. */
  path: readonly string[];
  setPath: (path: string[]) => void;
  next: string | null;
  /** True if this page has been loaded and has no rows. An empty last page is left. */
  isEmpty?: boolean;
  children?: ComponentChildren;
}

export function Pager({ path, setPath, next, isEmpty, children }: PagerProps) {
  const isPastEnd = isEmpty === true && next === null && path.length > 0;
  useLayoutEffect(() => {
    if (isPastEnd) setPath(path.slice(0, -1));
  }, [isPastEnd, path]);
  return (
    <div class="toolbar pager">
      {children}
      <span class="muted">Page {path.length + 1}</span>
      <Button small disabled={path.length === 0} onClick={() => setPath(path.slice(0, -1))}>
        Previous
      </Button>
      <Button small disabled={next === null} onClick={() => setPath([...path, next ?? ""])}>
        Next
      </Button>
    </div>
  );
}
