/**
 * The state of the node at a glance.
 * @module
 */
import { admin } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { bytes } from "../../ui/format.ts";
import { Page, Stat } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";

export function Overview() {
  const poll = usePoll((options) => admin.getStatus({}, options), []);
  return (
    <Page title="Overview">
      <Loaded poll={poll}>
        {({ node }) => (
          <div class="stats">
            <Stat label="State" value={node?.state} />
            <Stat label="Store" value={bytes(node?.storeBytes ?? 0)} />
          </div>
        )}
      </Loaded>
    </Page>
  );
}
