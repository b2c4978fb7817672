/**
 * The slots of a cluster: a heat map of their keys, and slot migrations between groups.
 * @module
 */
import type { CallOptions } from "@connectrpc/connect";
import { useState } from "preact/hooks";
import { difference, formatSlots, parseSlots, slotCount } from "../../../src/base/slots.ts";
import type { SlotGroup } from "../../../src/proto/strongroom/admin/v1/admin_pb.ts";
import { admin, inGroup } from "../../api/client.ts";
import type { Health } from "../../api/health.ts";
import { usePoll } from "../../api/poll.ts";
import { Button, Field, Select } from "../../ui/controls.tsx";
import { ChangeDialog, Opener } from "../../ui/dialog.tsx";
import { count, plural } from "../../ui/format.ts";
import { Badge, Card, Progress, Prose } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";

const cellSlots = 64;

export const colourOf = (group: number): string => `series-${group % 6}`;
const sum = (table: Uint8Array): number => table.reduce((all, flag) => all + flag, 0);
export const sizeOf = (slots: string): number => sum(parseSlots(slots));
const isMoving = ({ move }: SlotGroup): boolean => move !== undefined && move.state !== "ended";

function HeatMap({ groups, round }: { groups: readonly SlotGroup[]; round: number }) {
  const [isPartial, setPartial] = useState(false);
  const sample = async (options: CallOptions) => {
    const asked = groups.map(({ group }) => admin.sampleSlots({}, inGroup(group, options)));
    const samples = await Promise.all(asked.map((one) => one.catch(() => null)));
    if (!options.signal?.aborted) setPartial(samples.includes(null));
    return samples;
  };
  const owners = groups.map(({ slots, leader }) => slots + leader).join();
  const poll = usePoll(sample, [round, owners], isPartial ? 10_000 : null);
  const tables = groups.map(({ slots }) => parseSlots(slots));
  const cells = Array.from({ length: slotCount / cellSlots }, (_, n) => {
    const first = n * cellSlots;
    const owned = tables.map((table) => sum(table.subarray(first, first + cellSlots)));
    const most = Math.max(...owned);
    const keys = owned.reduce(
      (all, some, at) => all + (some && (poll.data?.[at]?.keys[n] ?? 0)),
      0,
    );
    return { first, keys, group: most === 0 ? null : groups[owned.indexOf(most)].group };
  });
  const fullest = cells.reduce((one, other) => (other.keys > one.keys ? other : one));
  const about = poll.data?.every((one) => one?.isExact) ? "" : "about ";
  const describe = ({ first, keys, group }: (typeof cells)[number]) => {
    const owner = group === null ? "no group" : `group ${group}`;
    return `slots ${first}-${first + cellSlots - 1} of ${owner}, ${about}${plural(keys, "key")}`;
  };
  const found = fullest.keys > 0 ? `Fullest: ${describe(fullest)}.` : "No keys were found.";
  const note = poll.data
    ? `${found}${isPartial ? " A group has not responded." : ""}`
    : "Counting…";
  return (
    <figure class="heat">
      <div role="img" aria-label={`Heat map of the slots. ${note}`}>
        {cells.map((cell) => (
          <span
            key={cell.first}
            class={cell.group === null ? "" : colourOf(cell.group)}
            title={describe(cell)}
            style={{ opacity: 0.14 + (0.86 * cell.keys) / Math.max(1, fullest.keys) }}
          />
        ))}
      </div>
      <figcaption class="row between muted">
        <small>{note}</small>
        <small>Each cell covers {cellSlots} slots. A stronger color means more keys.</small>
      </figcaption>
    </figure>
  );
}

/** The slots that would balance the two groups, or else a single cell. */
function proposal(source: SlotGroup, target: SlotGroup): string {
  const table = parseSlots(source.slots);
  let kept = sum(table) - Math.max(cellSlots, (sum(table) - sizeOf(target.slots)) >> 1);
  return formatSlots(
    difference(
      table,
      table.map((flag) => (flag === 1 && kept-- > 0 ? 1 : 0)),
    ),
  );
}

function MoveDialog(props: { groups: readonly SlotGroup[]; close(): void }) {
  const { close } = props;
  // The proposal must not change while the user reads it. The node checks who owns the slots.
  const [groups] = useState(props.groups);
  const bySize = groups.toSorted((one, other) => sizeOf(other.slots) - sizeOf(one.slots));
  const [source, setSource] = useState(bySize[0].group);
  const [wanted, setTarget] = useState(bySize[bySize.length - 1].group);
  const [typed, setTyped] = useState<string | null>(null);
  const from = groups.find(({ group }) => group === source) ?? groups[0];
  const others = groups.filter((one) => one !== from);
  const to = others.find(({ group }) => group === wanted) ?? others[0];
  const slots = typed ?? proposal(from, to);
  const options = (some: readonly SlotGroup[]) =>
    some.map(({ group }) => [group, `Group ${group}`] as const);
  const run = async (requestId: string) => {
    // Only next to a separator, because "1 2" must not become slot 12.
    const list = slots.trim().replace(/ *([,-]) */g, "$1");
    await admin.moveSlots({ requestId, source: from.group, target: to.group, slots: list });
    return `The migration to group ${to.group} has started.`;
  };
  return (
    <ChangeDialog title="Move slots" verb="Move" run={run} onClose={close}>
      <p>The keys migrate with their slots and stay available to clients.</p>
      <Select label="From" value={source} onValue={setSource} options={options(groups)} />
      <Select label="To" value={to.group} onValue={setTarget} options={options(others)} />
      <Field
        mono
        required
        label="Slots"
        value={slots}
        onValue={setTyped}
        hint={`A list such as 0-99,200. Group ${source} owns ${from.slots}.`}
      />
    </ChangeDialog>
  );
}

function lastMove({ move }: SlotGroup) {
  if (move === undefined) return <span class="muted">–</span>;
  const { slots, target, problem, state } = move;
  const [tone, word] =
    problem !== ""
      ? (["bad", "failed"] as const)
      : state === "ended"
        ? (["good", "moved"] as const)
        : (["info", "moving"] as const);
  return (
    <>
      <Badge tone={tone}>{word}</Badge> {`${slots} to group ${target}`}{" "}
      {problem && (
        <p>
          <Prose text={problem} />
        </p>
      )}
    </>
  );
}

const columns: readonly Column<SlotGroup>[] = [
  { title: "Group", cell: ({ group }) => <span class={`swatch ${colourOf(group)}`}>{group}</span> },
  { title: "Count", kind: "number", cell: ({ slots }) => count(sizeOf(slots)) },
  { title: "Slots", cell: ({ slots }) => <code>{slots.replaceAll(",", ", ")}</code> },
  { title: "Last migration", cell: lastMove },
];

export function Slots({ health }: { health: Health }) {
  const [round, setRound] = useState(0);
  const [everyMs, setEveryMs] = useState(5000);
  const poll = usePoll(
    async (options) => {
      const { groups } = await admin.getSlots({}, options);
      setEveryMs(groups.some(isMoving) ? 1000 : 5000);
      return groups;
    },
    [],
    everyMs,
  );
  const shareOf = ({ group }: SlotGroup) =>
    health.groups.find((one) => one.group === group)?.members.find(({ leads }) => leads)
      ?.movedShare ?? null;
  const known = poll.data ?? [];
  const actions = (
    <>
      <Button icon="refresh" onClick={() => setRound(round + 1)}>
        Count again
      </Button>
      {known.length > 1 && (
        <Opener needs="admin" dialog={(close) => <MoveDialog groups={known} close={close} />}>
          Move slots
        </Opener>
      )}
    </>
  );
  return (
    <Card
      title="Slots"
      note="Each key belongs to one of 16,384 slots, and each slot to one group."
      actions={actions}
    >
      <Loaded poll={poll}>
        {(groups) => (
          <>
            {groups.filter(isMoving).map((one) => (
              <Progress
                key={one.group}
                label={`Migrating slots ${one.move?.slots} to group ${one.move?.target}`}
                part={shareOf(one)}
                note={shareOf(one) !== null && `${Math.floor(100 * (shareOf(one) ?? 0))} %`}
              />
            ))}
            <HeatMap groups={groups} round={round} />
            <Table
              label="Slots by group"
              columns={columns}
              rows={groups}
              rowKey={({ group }) => group}
              empty="No groups found."
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}
