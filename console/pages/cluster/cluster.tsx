/**
 * The groups, nodes and slots of a cluster. For a single node, only the feature level is shown.
 * @module
 */
import { admin } from "../../api/client.ts";
import { alarmsIn, isCluster, useHealth } from "../../api/health.ts";
import { usePoll } from "../../api/poll.ts";
import { Alarms } from "../../ui/alarms.tsx";
import { Page, Prose } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Picture } from "./picture.tsx";
import { Slots } from "./slots.tsx";
import { Upgrade } from "./upgrade.tsx";

function SingleNode() {
  const { data } = usePoll((options) => admin.getStatus({}, options), [], null);
  return (
    <>
      <div class="card">
        <Empty icon="cluster" title="This is a single node">
          <p>
            If it stops, clients must wait until it restarts. In a cluster, another node takes over
            within seconds. See <Prose text="docs/operations/production.md" /> for how to turn this
            node into the first node of a cluster.
          </p>
        </Empty>
      </div>
      {data?.node && <Upgrade nodes={[{ ...data.node, group: null }]} />}
    </>
  );
}

export function Cluster() {
  const poll = useHealth(2000);
  return (
    <Page
      title="Cluster"
      note="The nodes of a group hold the same data. Its leader executes the writes."
    >
      <Loaded poll={poll}>
        {(health) => (
          <>
            <Alarms alarms={alarmsIn(health, "service")} />
            {isCluster(health) ? (
              <>
                <Picture health={health} />
                <Slots health={health} />
                <Upgrade nodes={health.groups.flatMap(({ members }) => members)} />
              </>
            ) : (
              <SingleNode />
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
