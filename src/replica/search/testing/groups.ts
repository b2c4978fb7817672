/**
 * A cluster of several groups for search tests, with a client that routes commands by their key.
 * @module
 */
import { onTestFinished } from "vitest";
import { difference, parseSlots } from "../../../base/slots.ts";
import { TestGroups } from "../../../cluster/testing/groups.ts";
import { closeAll } from "../../../cluster/testing/nodes.ts";
import type { TestNode } from "../../../node/testing/harness.ts";
import { until } from "../../../platform/testing/wait.ts";
import { slotOf } from "../../../state/commands/slot.ts";
import { SlotState } from "../../../state/keyspace/slots/state.ts";
import { type Plain, SearchClient, type Word } from "./client.ts";

export class SearchCluster extends TestGroups {
  /** Further nodes that a test has opened. */
  readonly followers: TestNode[] = [];

  /** Opens two groups with half of the slots each. They are closed after the test. */
  static async open(): Promise<SearchCluster> {
    const cluster = new SearchCluster();
    onTestFinished(() => closeAll([...new Set([...cluster.nodes, ...cluster.followers])]));
    await cluster.open();
    await cluster.migrate(0, 1, "8192-16383");
    return cluster;
  }

  at(group: number, user: string | null = null): SearchClient {
    return new SearchClient(this.nodes[group], user);
  }

  ownerOf(key: Word): number {
    const slot = slotOf(Buffer.from(String(key)));
    return this.nodes.findIndex(({ node }) => node.engine.slots.table?.[slot] === 1);
  }

  /** Sends a command to the group that owns its first argument. */
  route(words: readonly Word[]): Promise<Plain> {
    return this.at(this.ownerOf(words[1])).send("", ...words);
  }

  /** Resolves when the target owns the slots. The source may still have their keys. */
  async migrate(source: number, target: number, text: string): Promise<void> {
    const slots = parseSlots(text);
    const stateOf = (group: number) => new SlotState(this.nodes[group].node.engine.slots.rows);
    await this.nodes[source].node.cluster?.slotsOf(source).begin(target, slots);
    await until(() => !stateOf(source).isMigrating);
    if (difference(slots, stateOf(target).owned).includes(1))
      throw new Error(`the migration has failed: ${stateOf(source).outgoing?.problem}`);
  }
}
