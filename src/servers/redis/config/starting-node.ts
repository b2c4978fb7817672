/**
 * Connects the rule for startup options (`stored-settings/startup`) to a node and its parameters.
 * @module
 */

import type { Engine } from "../../../replica/api/engine-api.ts";
import type { ClusterMembership } from "../../../replica/api/peer-api.ts";
import { shareSettingsCall } from "../../../replica/shared/shared-settings.ts";
import type { SharedUsers } from "../../../stored-settings/rows.ts";
import type { StartingNode, StoredParameter } from "../../../stored-settings/startup/node.ts";
import { bulkLimitName, defaultOf, groupNames, normalized } from "./group.ts";
import { shared } from "./parameters.ts";

/** The CONFIG parameters that are stored with the data. */
export const storedNames: readonly string[] = [...groupNames, ...Object.keys(shared)];

interface OpenNode {
  /** It may be replaced at any time. */
  readonly engine: Engine;
  readonly cluster: Pick<ClusterMembership, "leads" | "changeUsers" | "peers"> | null;
}

function parameterOf(node: OpenNode, name: string): StoredParameter {
  const isThreshold = !groupNames.includes(name);
  return {
    name,
    isThreshold,
    hasLocalDefault: name === bulkLimitName,
    defaultValue: defaultOf(node, name),
    normalized: (text) => normalized(name, text),
    stored: () =>
      isThreshold
        ? node.engine.known?.sharedSettings.get(name)
        : node.engine.users.parameters.stored(name),
  };
}

export function startingNode(node: OpenNode, isJoining: boolean): StartingNode {
  const { cluster } = node;
  return {
    users: node.engine.users,
    parameters: storedNames.map((name) => parameterOf(node, name)),
    isMember: cluster !== null,
    isJoining,
    get forward(): SharedUsers["change"] | undefined {
      if (cluster?.leads !== false) return undefined;
      return async (changes) => {
        const isChanged = await cluster.changeUsers(changes);
        await node.engine.userBarrier.pass("brief");
        return isChanged;
      };
    },
    setThresholds: (values) =>
      cluster?.leads === false
        ? cluster.peers.atLeader(shareSettingsCall, [...values], { waitMs: 0 })
        : node.engine.sharedSettings.set(values),
  };
}
