/**
 * The slow commands of a node.
 * @module
 */
import type { SlowCommand } from "../../../src/proto/strongroom/admin/v1/data_pb.ts";
import { usePoll } from "../../api/poll.ts";
import { duration, time } from "../../ui/format.ts";
import { Card } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { fromArray, quoted } from "../data/bytes.ts";
import { dataService } from "../data/redis.ts";

const micro = (value: bigint): string => duration(Number(value) / 1000);
const wordOf = (array: Uint8Array) => quoted(fromArray(array)).replace(/^"([^ "'\\]+)"$/, "$1");

const columns: Column<SlowCommand>[] = [
  { title: "Time", cell: ({ timeMs }) => <span class="whole">{time(timeMs)}</span> },
  { title: "Duration", kind: "number", cell: ({ microseconds }) => micro(microseconds) },
  {
    title: "Command",
    cell: (command) => (
      <span class="datum mono">
        <strong>{command.name}</strong> <bdi>{command.arguments.map(wordOf).join(" ")}</bdi>
      </span>
    ),
  },
  { title: "Client", cell: ({ address }) => <span class="mono whole">{address}</span> },
];

export function SlowLog({ nodeId }: { nodeId: string }) {
  const poll = usePoll((options) => dataService.getSlowLog({ nodeId }, options), [], 10_000);
  const { thresholdMicroseconds: least = 0n, hasArguments } = poll.data ?? {};
  const note = [
    least < 0n
      ? "The slow log is off."
      : `The latest commands, up to 200, that took at least ${micro(least)}.`,
    hasArguments ? "" : "Arguments are shown only to ACL users who can read all keys and this log.",
  ];
  return (
    <Card title="Slow log" note={poll.data && note.join(" ")}>
      <Loaded poll={poll}>
        {({ commands: rows }) => (
          <Table
            label="Slow log"
            rowKey={({ id }) => String(id)}
            columns={columns}
            rows={rows}
            empty="No slow commands."
          />
        )}
      </Loaded>
    </Card>
  );
}
