// Goal: a node that frees a full etcd deletes only entries that enough stores hold.
import { test } from "vitest";
import type { LogIndex } from "../../../../base/brand.ts";
import { addMember, followerOn, keys, termEnds } from "../testing/group.ts";
import { checkConditions } from "../testing/model.ts";
import { Space } from "./space.ts";

test("space: a rescue deletes nothing from a log that has changed hands", () =>
  checkConditions({
    async prepare(etcd) {
      addMember(etcd);
      const node = await followerOn(etcd);
      node.heartbeat.synced = 3 as LogIndex;
      const durable = async () => 2 as LogIndex;
      const space = new Space({ ...node, ...node.limits, durable, obstacle: () => null });
      return () => space.rescue().then(() => etcd.store.below(String(keys.entries.key)).length);
    },
    rivals: termEnds,
    won: 2,
    lost: 3,
  }));
