/**
 * A JSON document as a tree. Each level is loaded when it is opened, a page at a time, so the size
 * of the document does not matter. Values stay text, because `JSON.parse` would round large
 * integers. Hazard: a path with an index names another element once the array has shifted. A change
 * within an array therefore expects the whole element that the page shows at the first such index,
 * and its neighbors, because equal elements may have taken each other's place.
 * @module
 */
import { useState } from "preact/hooks";
import { usePoll } from "../../api/poll.ts";
import { bytes } from "../../ui/format.ts";
import { Icon } from "../../ui/icon.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Bytes, shortened } from "./bytes.ts";
import { type KeyType, longest, neighborsOf, requireSame } from "./collection.ts";
import { type Action, ActionButton, type Form, type Input, removal } from "./forms.tsx";
import { Pager } from "./parts.tsx";
import {
  type Change,
  type Expectation,
  excerpt,
  isCut,
  type Redis,
  type Reply,
  unchecked,
} from "./redis.ts";

const pageSize = 50;
const previewBytesMax = 160;

const jsonInput: Input = { label: "Value as JSON", kind: "value" };

export const json: KeyType = {
  title: "JSON",
  creator: "JSON.SET",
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
  /** The values that are shown before and after it. */
  readonly neighbors: readonly Node[];
}

interface BranchProps {
  redis: Redis;
  node: Node;
  /** The outermost array element that is or contains this value, or null if there is none. */
  element: Node | null;
}

/** A legacy path, whose reply is the value itself. */
const pathOf = ({ steps }: Place): Bytes => `.${steps}`;
const memberStep = (name: Bytes): Bytes => `["${name.replace(/["\\]/g, "\\$&")}"]`;
const readOf = (place: Place) => ["JSON.GET", place.key, pathOf(place)];
const seenAt = (node: Node): Expectation => ({ read: readOf(node), reply: node.preview });
const seenAround = (element: Node | null): Expectation[] =>
  element === null ? [] : [element, ...element.neighbors].map(seenAt);
const isArray = ({ preview }: Node): boolean => preview.text.startsWith("[");

/** JSON has its own escapes, so their backslashes are not doubled. */
const shownText = (preview: Reply): string =>
  excerpt(preview, previewBytesMax).replaceAll("\\\\", "\\");

/** Leaves out values that have been deleted in the meantime. */
async function nodesAt(redis: Redis, places: readonly Place[]): Promise<Node[]> {
  const previews = await redis.all(places.map(readOf), { previewBytes: previewBytesMax });
  const nodes = places
    .map((place, n): Node => ({ ...place, preview: previews[n], neighbors: [] }))
    .filter(({ preview }) => preview.kind !== "nil" && !/^ERR Path /.test(preview.text));
  return nodes.map((node, n) => ({ ...node, neighbors: neighborsOf(nodes, n) }));
}

async function childrenOf(redis: Redis, parent: Node, first: number) {
  const { key, steps } = parent;
  const hasIndexes = isArray(parent);
  const listing = [hasIndexes ? "JSON.ARRLEN" : "JSON.OBJKEYS", key, pathOf(parent)];
  const listed = await redis.one(listing, longest);
  const names = listed.items.filter((name) => !isCut(name));
  const count = hasIndexes ? Number(listed.text) : names.length;
  const places = Array.from({ length: Math.min(pageSize, count - first) }, (_, n): Place => {
    const name = hasIndexes ? String(first + n) : names[first + n].text;
    const step = hasIndexes ? `[${name}]` : memberStep(name);
    return { key, steps: steps + step, name, isLast: steps === "" && count === 1 };
  });
  const unlisted = hasIndexes ? 0 : listed.length - count;
  return { nodes: await nodesAt(redis, places), hasMore: first + pageSize < count, unlisted };
}

function editing({ redis, node, element }: BranchProps): Action {
  const mayEdit = redis.permits("JSON.SET");
  const form = async (): Promise<Form> => {
    const old = await redis.one(readOf(node), longest);
    if (element !== null || old.kind === "nil") requireSame(node.preview, old);
    if (isCut(old))
      throw new Error("This value is larger than 1 MiB. Open its parts, or use the command line");
    const change = ([value]: readonly Bytes[]): Change => ({
      commands: [["JSON.SET", node.key, pathOf(node), value]],
      expect: [...seenAround(element), seenAt({ ...node, preview: old })],
    });
    return {
      title: shortened(`$${node.steps}`, 80),
      inputs: [{ ...jsonInput, initial: old.text, readOnly: !mayEdit }],
      change: mayEdit ? change : undefined,
    };
  };
  return { title: mayEdit ? "Edit" : "View", needs: ["JSON.GET"], form };
}

function deleting({ node, element }: BranchProps): Action {
  const form = async (): Promise<Form> => {
    // Without another member, the key would be deleted too.
    const other = element === null ? node.neighbors.slice(0, 1) : [];
    const exists = other.map((one) => ({ read: readOf(one), reply: unchecked }));
    const expect = [...seenAround(element), seenAt(node), ...exists];
    const change = () => ({ commands: [["JSON.DEL", node.key, pathOf(node)]], expect });
    const usual = await removal("value", node.name, [], change).form();
    const note = `${usual.note} The document has no other value, so the key is deleted too.`;
    return node.isLast ? { ...usual, note } : usual;
  };
  return { title: "Delete", needs: ["JSON.DEL"], form };
}

function adding({ node, element }: BranchProps): Action {
  const { key, steps } = node;
  const type = {
    read: ["JSON.TYPE", key, pathOf(node)],
    reply: isArray(node) ? "array" : "object",
  };
  const container = element === null ? [type] : seenAround(element);
  const append: Form = {
    title: "Add element",
    verb: "Add",
    inputs: [jsonInput],
    change: ([value]) => ({
      commands: [["JSON.ARRAPPEND", key, pathOf(node), value]],
      expect: container,
    }),
  };
  const member: Form = {
    title: "Add member",
    verb: "Add",
    inputs: [{ label: "Name", kind: "line" }, jsonInput],
    change: ([name, value]) => {
      const path = `$${steps}${memberStep(name)}`;
      const otherwise = "A member with this name already exists";
      const free = { read: ["JSON.GET", key, path], reply: "[]", otherwise };
      return { commands: [["JSON.SET", key, path, value]], expect: [...container, free] };
    },
  };
  const needs = [isArray(node) ? "JSON.ARRAPPEND" : "JSON.SET", "JSON.TYPE"];
  return { title: "Add", needs, form: () => (isArray(node) ? append : member) };
}

function Children({ redis, node: parent, element }: BranchProps) {
  const [pages, setPages] = useState<string[]>([]);
  const first = pages.length * pageSize;
  const poll = usePoll(() => childrenOf(redis, parent, first), [first], null);
  return (
    <Loaded poll={poll}>
      {({ nodes, hasMore, unlisted }) => (
        <>
          <ul>
            {nodes.map((node) => (
              <Branch
                key={node.steps + node.preview.text[0]}
                redis={redis}
                node={node}
                element={element ?? (isArray(parent) ? node : null)}
              />
            ))}
          </ul>
          {(hasMore || first > 0) && (
            <Pager
              path={pages}
              setPath={setPages}
              next={hasMore ? "" : null}
              isEmpty={nodes.length === 0}
            />
          )}
          {!hasMore && unlisted > 0 && <p class="muted">{unlisted} more members are not shown.</p>}
        </>
      )}
    </Loaded>
  );
}

function Branch(props: BranchProps) {
  const { redis, node } = props;
  const { preview, steps } = node;
  const isContainer = preview.kind === "string" && /^[[{]/.test(preview.text);
  const [isOpen, setOpen] = useState(steps === "");
  const name = shortened(node.name, 60);
  const actions = [
    ...(isContainer ? [adding(props)] : []),
    editing(props),
    ...(steps === "" ? [] : [deleting(props)]),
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
            action={action}
            label={`${action.title} ${action.title === "Add" ? "to " : ""}${name}`}
          />
        ))}
      </div>
      {isContainer && isOpen && <Children {...props} />}
    </li>
  );
}

export function JsonDocument({ redis, name }: { redis: Redis; name: Bytes }) {
  const root: Place = { key: name, steps: "", name: "$", isLast: false };
  const poll = usePoll(() => nodesAt(redis, [root]), [], null);
  return (
    <Loaded poll={poll}>
      {(nodes) => (
        <ul class="document" aria-label="Document">
          {nodes.map((node) => (
            <Branch key={node.preview.text[0]} redis={redis} node={node} element={null} />
          ))}
        </ul>
      )}
    </Loaded>
  );
}
