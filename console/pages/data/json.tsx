/**
 * A JSON document as a tree. Each level is loaded when it is opened, a page at a time, so the size
 * of the document does not matter. Values stay text, because `JSON.parse` would round large
 * integers. An edit includes the value that it replaces, so that it never overwrites another
 * client's change.
 * @module
 */
import { useState } from "preact/hooks";
import { usePoll } from "../../api/poll.ts";
import { bytes } from "../../ui/format.ts";
import { Icon } from "../../ui/icon.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Bytes, shortened } from "./bytes.ts";
import type { KeyType } from "./collection.ts";
import type { Editing } from "./elements.tsx";
import { type Action, ActionButton, type Form, type Input, removal } from "./forms.tsx";
import { Pager, useReload } from "./parts.tsx";
import { type Change, isCut, type Redis, type Reply } from "./redis.ts";

const pageSize = 50;
const previewBytesMax = 160;

const jsonInput: Input = { label: "Value as JSON", kind: "value" };

export const json: KeyType = {
  title: "JSON",
  length: ["JSON.DEBUG MEMORY", "byte"],
  inputs: [jsonInput],
  create: (key, [text]) => [["JSON.SET", key, "$", text]],
  collections: () => [],
};

interface Place {
  readonly key: Bytes;
  /** The steps from the root, such as `["items"][0]`. */
  readonly steps: Bytes;
  /** The member's name, or the element's index. */
  readonly name: Bytes;
  /** True for the only value in the root, whose deletion also deletes the key. */
  readonly isLast: boolean;
}

interface Node extends Place {
  /** The beginning of its text. */
  readonly preview: Reply;
}

/** A legacy path, whose reply is the value itself. */
const pathOf = ({ steps }: Place): Bytes => `.${steps}`;
const memberStep = (name: Bytes): Bytes => `["${name.replace(/["\\]/g, "\\$&")}"]`;
const readOf = (place: Place) => ["JSON.GET", place.key, pathOf(place)];

/** JSON has its own escapes, so their backslashes are not doubled. */
const shownText = ({ text }: Reply): string =>
  shortened(text, previewBytesMax - 1).replaceAll("\\\\", "\\");

/** Leaves out values that have been deleted in the meantime. */
async function nodesAt(redis: Redis, places: readonly Place[]): Promise<Node[]> {
  const previews = await redis.all(places.map(readOf), { stringBytesMax: previewBytesMax });
  return places
    .map((place, n) => ({ ...place, preview: previews[n] }))
    .filter(({ preview }) => preview.kind !== "nil" && !/^ERR Path /.test(preview.text));
}

async function childrenOf(redis: Redis, parent: Node, first: number) {
  const { key, steps } = parent;
  const isArray = parent.preview.text.startsWith("[");
  const listed = await redis.one([isArray ? "JSON.ARRLEN" : "JSON.OBJKEYS", key, pathOf(parent)]);
  const count = isArray ? Number(listed.text) : listed.items.length;
  const places = Array.from({ length: Math.min(pageSize, count - first) }, (_, n): Place => {
    const name = isArray ? String(first + n) : listed.items[first + n].text;
    const step = isArray ? `[${name}]` : memberStep(name);
    return { key, steps: steps + step, name, isLast: steps === "" && count === 1 };
  });
  const unlisted = isArray ? 0 : listed.length - count;
  return { nodes: await nodesAt(redis, places), hasMore: first + pageSize < count, unlisted };
}

/** Reads the whole value, and returns the condition that it is still the same. */
async function current(redis: Redis, place: Place) {
  const old = await redis.one(readOf(place));
  if (isCut(old))
    throw new Error("This value is larger than 1 MiB. Change its parts, or use the command line");
  return { text: old.text, expect: [readOf(place), old.text] as const };
}

function editing(redis: Redis, node: Node): Action {
  const form = async (): Promise<Form> => {
    const { text, expect } = await current(redis, node);
    const change = ([value]: readonly Bytes[]): Change => ({
      commands: [["JSON.SET", node.key, pathOf(node), value]],
      expect,
    });
    return {
      title: shortened(`$${node.steps}`, 80),
      inputs: [{ ...jsonInput, initial: text, readOnly: !redis.permits("JSON.SET") }],
      change: redis.permits("JSON.SET") ? change : undefined,
    };
  };
  return { title: redis.permits("JSON.SET") ? "Edit" : "View", needs: ["JSON.GET"], form };
}

function deleting(redis: Redis, node: Node): Action {
  const form = async (): Promise<Form> => {
    const { expect } = await current(redis, node);
    const change = () => ({ commands: [["JSON.DEL", node.key, pathOf(node)]], expect });
    const usual = await removal("value", node.name, [], change).form();
    const note = `${usual.note} The document has no other value, so the key is deleted too.`;
    return node.isLast ? { ...usual, note } : usual;
  };
  return { title: "Delete", needs: ["JSON.DEL"], form };
}

function adding(node: Node): Action {
  const { key, steps } = node;
  const element: Form = {
    title: "Add element",
    verb: "Add",
    inputs: [jsonInput],
    change: ([value]) => ({ commands: [["JSON.ARRAPPEND", key, pathOf(node), value]] }),
  };
  const member: Form = {
    title: "Add member",
    verb: "Add",
    inputs: [{ label: "Name", kind: "line" }, jsonInput],
    change: ([name, value]) => {
      const path = `$${steps}${memberStep(name)}`;
      const otherwise = "A member with this name already exists";
      const expect = [["JSON.GET", key, path], "[]"] as const;
      return { commands: [["JSON.SET", key, path, value]], expect, otherwise };
    },
  };
  const isArray = node.preview.text.startsWith("[");
  const needs = [isArray ? "JSON.ARRAPPEND" : "JSON.SET"];
  return { title: "Add", needs, form: () => (isArray ? element : member) };
}

function Children(props: Editing & { parent: Node }) {
  const { redis, parent, version } = props;
  const [pages, setPages] = useState<string[]>([]);
  const first = pages.length * pageSize;
  const poll = usePoll(() => childrenOf(redis, parent, first), [first], null);
  useReload(poll, version);
  return (
    <Loaded poll={poll}>
      {({ nodes, hasMore, unlisted }) => (
        <>
          <ul>
            {nodes.map((node) => (
              <Branch key={node.steps + node.preview.text[0]} {...props} node={node} />
            ))}
          </ul>
          {(hasMore || first > 0) && (
            <Pager path={pages} setPath={setPages} next={hasMore ? "" : null} />
          )}
          {!hasMore && unlisted > 0 && <p class="muted">{unlisted} more members are not shown.</p>}
        </>
      )}
    </Loaded>
  );
}

function Branch({ redis, version, onDone, node }: Editing & { node: Node }) {
  const { preview, steps } = node;
  const isContainer = preview.kind === "string" && /^[[{]/.test(preview.text);
  const [isOpen, setOpen] = useState(steps === "");
  const name = shortened(node.name, 60);
  const actions = [
    ...(isContainer ? [adding(node)] : []),
    editing(redis, node),
    ...(steps === "" ? [] : [deleting(redis, node)]),
  ];
  const label = <bdi class="mono">{name}</bdi>;
  return (
    <li>
      <div class="branch">
        {isContainer ? (
          <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            <Icon name="right" />
            {label}
          </button>
        ) : (
          <span>{label}</span>
        )}
        <span class={`preview mono ${isContainer ? "muted" : ""}`}>
          {preview.length >= 1024 && <span class="muted">{bytes(preview.length)} · </span>}
          {!(isContainer && isOpen) && <bdi>{shownText(preview)}</bdi>}
        </span>
        {actions.map((action) => (
          <ActionButton
            key={action.title}
            redis={redis}
            onDone={onDone}
            action={action}
            label={`${action.title} ${action.title === "Add" ? "to " : ""}${name}`}
          />
        ))}
      </div>
      {isContainer && isOpen && (
        <Children redis={redis} version={version} onDone={onDone} parent={node} />
      )}
    </li>
  );
}

export function JsonDocument({ name, ...editing }: Editing & { name: Bytes }) {
  const root: Place = { key: name, steps: "", name: "$", isLast: false };
  const poll = usePoll(() => nodesAt(editing.redis, [root]), [], null);
  useReload(poll, editing.version);
  return (
    <Loaded poll={poll}>
      {(nodes) => (
        <ul class="document" aria-label="Document">
          {nodes.map((node) => (
            <Branch key={node.preview.text[0]} {...editing} node={node} />
          ))}
        </ul>
      )}
    </Loaded>
  );
}
