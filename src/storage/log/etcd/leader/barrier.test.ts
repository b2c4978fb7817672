// Goal: a read outside the lease is served only after a quorum has confirmed the leader's term.
import { expect, test } from "vitest";
import { keys, leaderOn } from "../testing/group.ts";
import { checkConditions, ModelEtcd, puts } from "../testing/model.ts";
import { Barrier } from "./barrier.ts";

async function barrierOn(etcd: ModelEtcd) {
  const node = await leaderOn(etcd);
  // Time passes with each attempt, so that even a loop without a pause reaches its deadline.
  let attempts = 0;
  const barrier = new Barrier({ ...node, runningMs: () => 100 * attempts++, closed: () => false });
  return { ...node, pass: () => barrier.pass() };
}

test("barrier: a replaced leader does not pass", () =>
  checkConditions({
    prepare: async (etcd) => (await barrierOn(etcd)).pass,
    // Without a read, a member of etcd would answer without asking the others.
    target: ({ success }) => success.length > 0,
    rivals: { "another term has begun": puts(keys.leader) },
    lost: "NODE_NOT_LEADER",
  }));

test.for([{ term: 0 }, { resigning: true }])("barrier: %o voids a confirmation", async (state) => {
  const etcd = new ModelEtcd();
  const { pass, leadership } = await barrierOn(etcd);
  etcd.before = () => Object.assign(leadership, state);
  await expect(pass()).rejects.toThrow(/NODE_NOT_LEADER|LOG_UNREACHABLE/);
});

test("barrier: a read does not rely on a confirmation that was requested before it", async () => {
  const etcd = new ModelEtcd();
  const { pass } = await barrierOn(etcd);
  let later: Promise<string> | undefined;
  etcd.losesResponse = () => {
    etcd.put(keys.leader);
    later ??= pass().then(
      () => "passed",
      ({ code }) => code,
    );
    return false;
  };
  await pass();
  expect(await later).toBe("NODE_NOT_LEADER");
});
