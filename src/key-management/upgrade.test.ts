// Goal: a feature level is proposed only if every node can apply the entry.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { thisBuild } from "../base/feature-level.ts";
import { fresh } from "../node/testing/harness.ts";
import { expectRefused, openSingle } from "./testing/group.ts";

test("upgrade: the level never falls, and never exceeds that of the build", async () => {
  const node = await openSingle();
  const { keys, replica } = node;
  await expectRefused(node, (id) => keys.raiseLevel(id, 1), "CONTROL_FEATURE_BACKWARDS");
  await expectRefused(node, (id) => keys.raiseLevel(id, thisBuild.levelMax + 1), "UPGRADE_REFUSED");
  const { last } = replica.log;
  expect((await keys.raiseLevel(fresh(), replica.control.featureLevel)).changed).toBe(false);
  expect(replica.log.last).toBe(last);
});

test("upgrade: refused in a database without keys", async () => {
  const node = await openSingle(
    { encryption: "off" },
    { build: { ...thisBuild, initialLevel: 1 } },
  );
  await expectRefused(node, (id) => node.keys.raiseLevel(id, 2), "UPGRADE_NEEDS_KEYS");
});
