/**
 * The connections of a node.
 * @module
 */
import { useState } from "preact/hooks";
import type { ClientInfo } from "../../../src/proto/strongroom/admin/v1/data_pb.ts";
import { usePoll } from "../../api/poll.ts";
import { useSession } from "../../api/session.ts";
import { Clipped } from "../../ui/clipped.tsx";
import { Button, Field } from "../../ui/controls.tsx";
import { ChangeDialog } from "../../ui/dialog.tsx";
import { bytes, count, duration, plural } from "../../ui/format.ts";
import { Badge, Card } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { escaped, fromArray } from "../data/bytes.ts";
import { dataService, type Redis } from "../data/redis.ts";

const shownMax = 200;
const states = { b: "blocked", P: "subscribed", O: "monitor", x: "in MULTI", t: "tracking" };

const textOf = (array: Uint8Array): string => escaped(fromArray(array));
const seconds = (value: number): string => (value === 0 ? "0 s" : duration(value * 1000));
const labelOf = ({ name, library }: ClientInfo): string =>
  [textOf(name), library].filter(Boolean).join(" · ");

const columns: Column<ClientInfo>[] = [
  { title: "ID", cell: ({ id }) => String(id) },
  {
    title: "Client",
    cell: (client) => (
      <div class="two-lines">
        <span class="mono whole">{client.address}</span>
        <small class="muted">
          <Clipped text={labelOf(client)} max={80} />
        </small>
      </div>
    ),
  },
  { title: "User", cell: ({ user }) => <Clipped text={textOf(user)} max={40} /> },
  {
    title: "Last command",
    cell: ({ lastCommand, flags, relayed, database }) => (
      <div class="row">
        <span class="mono">{lastCommand || "–"}</span>
        {Object.entries(states).map(
          ([flag, state]) => flags.includes(flag) && <Badge key={flag}>{state}</Badge>,
        )}
        {database !== 0 && <Badge>database {database}</Badge>}
        {relayed && <Badge>via another node</Badge>}
      </div>
    ),
  },
  { title: "Commands", kind: "number", cell: ({ commands }) => count(commands) },
  { title: "Memory", kind: "number", cell: ({ memoryBytes }) => bytes(memoryBytes) },
  { title: "Idle", kind: "number", cell: ({ idleSeconds }) => seconds(idleSeconds) },
  { title: "Age", kind: "number", cell: ({ ageSeconds }) => seconds(ageSeconds) },
];

export function Clients({ redis, nodeId }: { redis: Redis; nodeId: string }) {
  const poll = usePoll((options) => dataService.listClients({ nodeId }, options), [], 5000);
  const [filter, setFilter] = useState("");
  const [ending, setEnding] = useState<ClientInfo | null>(null);
  const lacks = useSession().may("operator") ? undefined : redis.lacks("CLIENT KILL");
  const { clients = [], total = 0 } = poll.data ?? {};
  const fits = (client: ClientInfo) =>
    [client.address, labelOf(client), textOf(client.user), client.lastCommand].some((text) =>
      text.toLowerCase().includes(filter.toLowerCase()),
    );
  const rows = clients.filter(fits).slice(0, shownMax);
  const button = (client: ClientInfo) => (
    <Button
      small
      label={`Disconnect client ${client.id}`}
      lacks={lacks}
      onClick={() => setEnding(client)}
    >
      Disconnect
    </Button>
  );
  const end = async ({ id, address }: ClientInfo) => {
    const { ended } = await dataService.endClient({ nodeId, id, address });
    if (ended) return `Client ${id} was disconnected.`;
    return { tone: "info", text: `Client ${id} had already disconnected.` } as const;
  };
  const part = rows.length < total ? `${count(rows.length)} of ` : "";
  const unlisted = ` The filter covers only the ${count(clients.length)} that were active last.`;
  const search = (
    <div class="toolbar">
      <Field type="search" label="Filter" placeholder="Filter" value={filter} onValue={setFilter} />
    </div>
  );
  return (
    <Card
      title="Clients"
      note={
        poll.data &&
        `${part}${plural(total, "connection")}.${clients.length < total ? unlisted : ""}`
      }
      actions={search}
    >
      <Loaded poll={poll}>
        {() => (
          <Table
            label="Clients"
            rowKey={({ id }) => String(id)}
            rows={rows}
            columns={[...columns, { title: "Actions", kind: "actions", cell: button }]}
            empty={
              total === 0 ? "No clients are connected." : "No listed client matches the filter."
            }
          />
        )}
      </Loaded>
      {ending !== null && (
        <ChangeDialog
          title={`Disconnect client ${ending.id}`}
          verb="Disconnect client"
          typed={String(ending.id)}
          run={() => end(ending)}
          onClose={() => setEnding(null)}
        >
          <p>The node will close the connection from {ending.address}. The client can reconnect.</p>
        </ChangeDialog>
      )}
    </Card>
  );
}
