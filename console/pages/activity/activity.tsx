/**
 * The Activity page: a node's clients, live feeds, slow commands, audit log and ACL users.
 * @module
 */
import { useMemo, useState } from "preact/hooks";
import { usePoll } from "../../api/poll.ts";
import { useSession } from "../../api/session.ts";
import { Select, Tabs } from "../../ui/controls.tsx";
import { Page } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { dataService, Redis } from "../data/redis.ts";
import { AuditLog, Denials } from "./audit-log.tsx";
import { Clients } from "./clients.tsx";
import { Monitor, PubSub } from "./live.tsx";
import { SlowLog } from "./slow-log.tsx";
import { Users } from "./users.tsx";

const views = {
  Clients,
  Monitor,
  "Pub/sub": PubSub,
  "Slow log": SlowLog,
  "Audit log": AuditLog,
  Denials,
  Users,
};
type View = keyof typeof views;
const titles = Object.keys(views).map((title) => [title as View, title] as const);

function nodeOptions({ nodes, groups }: Redis["info"]) {
  return nodes.map(({ nodeId, address, group, leads }, n) => {
    const facts = [
      groups.length > 1 && `group ${group}`,
      leads && "leader",
      n === 0 && "this node",
    ];
    return [n === 0 ? "" : nodeId, [address, ...facts.filter(Boolean)].join(", ")] as const;
  });
}

export function Activity() {
  const [title, setTitle] = useState<View>("Clients");
  const [chosen, setChosen] = useState("");
  const { user } = useSession();
  const poll = usePoll((options) => dataService.getDataInfo({}, options), [user], 30_000);
  const redis = useMemo(() => poll.data && new Redis(poll.data, 0), [poll.data]);
  const nodes = redis === undefined ? [] : nodeOptions(redis.info);
  const nodeId = nodes.some(([id]) => id === chosen) ? chosen : "";
  const View = views[title];
  const actions = (
    <div class="toolbar">
      {nodes.length > 1 && (
        <Select label="Node" value={nodeId} onValue={setChosen} options={nodes} />
      )}
      <Tabs label="View" value={title} onValue={setTitle} options={titles} />
    </div>
  );
  return (
    <Page
      title="Activity"
      note="The clients, traffic, logs and users of one node."
      actions={actions}
    >
      {redis === undefined ? (
        <Loaded poll={poll}>{() => null}</Loaded>
      ) : (
        <View key={`${title} ${nodeId}`} redis={redis} nodeId={nodeId} />
      )}
    </Page>
  );
}
