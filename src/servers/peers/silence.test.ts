// Goal: the leader soon stops giving elements to the clients of a silent follower, and a follower
// that was only slow loses no client, no element and no timeout.
// Method: three whole nodes in memory, whose links keep their frames while they are interrupted.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { pause } from "../../platform/testing/wait.ts";
import { ServerGroup } from "../net/testing/server-group.ts";
import { SilenceWatch } from "./silence.ts";

const pushes = { list: "rpush jobs a; llen jobs", zset: "zadd jobs 1 a; zcard jobs" };

async function silentWith(command: string) {
  const group = await ServerGroup.open();
  const reply = group.connect(1).call(command);
  await pause(1000);
  const reconnect = group.isolate(1);
  await pause(500);
  return { leader: group.connect(0), reply, reconnect };
}

test.for([
  ["blpop jobs 0", "list"],
  ["blmpop 30 1 jobs left", "list"],
  ["bzpopmin jobs 30", "zset"],
] as const)("silence: %s gets no element until its node is back", async ([command, type]) => {
  const { leader, reply, reconnect } = await silentWith(command);
  expect(await leader.call(pushes[type])).toBe("1 1");
  reconnect();
  expect(await reply).toMatch(/^jobs a/);
  expect(await leader.call("exists jobs")).toBe("0");
});

test("silence: a wait that was handed back ends at about its original timeout", async () => {
  const beginMs = performance.now();
  const { reply, reconnect } = await silentWith("blpop jobs 5");
  reconnect();
  expect(await reply).toBe("null");
  expect(performance.now() - beginMs).toBeLessThan(6000);
});

test("silence: a wait that cannot lose its element is left alone", async () => {
  const { leader } = await silentWith("blmove jobs taken left left 0");
  expect(await leader.call(`${pushes.list}; llen taken`)).toBe("1 0 1");
});

test("silence: a link that answers is not reported, and an idle one sends nothing", async () => {
  let pings = 0;
  const watch = new SilenceWatch(() => {
    pings++;
    void pause(250).then(() => watch.heard());
  });
  const watcher = { isAtRisk: true, silent: () => expect.unreachable("the link answers") };
  watch.add(watcher);
  await pause(5000);
  watcher.isAtRisk = false;
  await pause(3000);
  const before = pings;
  await pause(5000);
  expect([before > 40, pings]).toEqual([true, before]);
});
