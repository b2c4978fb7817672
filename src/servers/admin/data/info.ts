/**
 * Implements GetDataInfo.
 * @module
 */
import type { MessageInitShape } from "@bufbuild/protobuf";
import { formatSlots } from "../../../base/slots.ts";
import type { GetDataInfoResponseSchema } from "../../../proto/strongroom/admin/v1/data_pb.ts";
import { allNodesOf } from "../../../replica/api/all-nodes.ts";
import type { ClusterView } from "../../../replica/api/peer-api.ts";
import { isWrite } from "../../../state/commands/command.ts";
import { usageOf } from "../../../state/commands/syntax.ts";
import type { TableEntry } from "../../redis/context.ts";
import type { RedisServer } from "../../redis/server/server.ts";
import { type Actor, mayRun, readsAllKeys, titleOf, userOf, writesAnyKey } from "./actor.ts";
import { changes, isDestructive } from "./rules.ts";

const writesKeys = ({ spec }: TableEntry): boolean =>
  spec !== null && isWrite(spec) && spec.keys.first > 0;

/** The running nodes of all groups, starting with this node. */
export function nodesOf(view: ClusterView | null) {
  if (view === null) return [{ nodeId: "", group: 0, address: "", leads: true }];
  return allNodesOf(view)
    .filter(({ alive }) => alive)
    .map(({ nodeId, group, clientAddress: address, leads }) => ({ nodeId, group, address, leads }));
}

export function dataInfo(
  server: RedisServer,
  actor: Actor,
): MessageInitShape<typeof GetDataInfoResponseSchema> {
  const user = userOf(server.users, actor);
  const view = server.cluster?.view ?? null;
  const { own = 0, all = [] } = view?.groups ?? {};
  const mayWrite = user !== null && writesAnyKey(user);
  // MONITOR can show any key.
  const withheld = readsAllKeys(user) ? "" : "monitor";
  const commands = server.table.all.map((entry) => {
    const { arguments: syntax, summary } = entry.spec ?? entry.server!;
    return {
      name: titleOf(entry.name),
      syntax: usageOf("", syntax).trim(),
      summary,
      permitted:
        mayRun(user, entry.name) && entry.name !== withheld && (mayWrite || !writesKeys(entry)),
      changes: changes(entry),
      destructive: isDestructive(entry),
    };
  });
  return {
    databases: server.isDivided ? 1 : (server.engine.known?.databaseCount ?? 1),
    groups: [...new Set([own, ...all.map(({ group }) => group)])],
    nodes: nodesOf(view),
    commands,
    unrestricted: user?.unrestricted === true && all.length <= 1,
    slotLayout: all.map(({ group, slots }) => `${group}:${formatSlots(slots)}`).join(" "),
  };
}
