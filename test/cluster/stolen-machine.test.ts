// Goal: a lockout shuts a thief out of etcd and loses no write, whichever process fails meanwhile.
// Method: one cluster of real processes, which each test leaves to the next. The long run applies
// every fault after every step.
// @module-tag salvage
import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { retryOutages } from "../../src/cli/admin/outage.ts";
import { systemClock } from "../../src/platform/process/clock.ts";
import { sized } from "../../src/platform/testing/sized.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { Machine, newKek } from "../support/machines.ts";
import { untilReady } from "../support/program.ts";
import { Thief } from "../support/thief.ts";

const timeout = sized(400_000, 1_200_000);
const kek = newKek();
const all = [1, 2, 3].map(() => new Machine({ kek: [kek] }));
const [a, b, c] = all;
const lockout = ["keys", "lockout", "--leaked", "local:0123456789abcdef"];
let written = 0;

const step = (serialMin: number) =>
  retryOutages({ clock: systemClock, err() {} }, () => a.admin.replaceAuthority({ serialMin }), [
    "LOCKOUT_NEEDS_MACHINE",
  ]);

async function expectWrites(at: Machine): Promise<void> {
  await at.call("SADD", "written", String(++written));
  expect(await at.call("SCARD", "written")).toBe(String(written));
}

async function cutPower(...machines: Machine[]): Promise<void> {
  await Promise.all(machines.map((one) => one.kill()));
  for (const one of machines) one.start("serve");
}

/** Each gets the machine that has taken the last step. */
const faults = {
  "a power cut of all machines": () => cutPower(...all),
  "a power cut of that machine": (one: Machine) => cutPower(one),
  "a crash of its node": async (one: Machine) => void process.kill(one.pidOf("node"), "SIGKILL"),
};

test("stolen machine: three machines form a cluster", { timeout }, async () => {
  await a.init().says();
  const token = await a.token();
  await Promise.all([b, c].map((one) => one.join(token).says()));
  await until(() => all.every(({ file }) => file.voters.length === 3));
  await untilReady(...all);
});

test.each(Object.entries(faults).slice(0, sized(1, 3)))(
  "stolen machine: the authority is replaced despite %s between the steps",
  { timeout },
  async (_name, fault) => {
    const thief = await Thief.of(c.file, kek);
    const { serial } = await step(0);
    for (let count = 1; ; count++) {
      const before = all.map(({ file }) => JSON.stringify(file.rollover));
      if ((await step(serial + 1)).isDone) break;
      const last = all.find(({ file }, n) => JSON.stringify(file.rollover) !== before[n]) ?? a;
      await expectWrites(last);
      if (!sized(count === 1 || count === 4, true)) continue;
      await fault(last);
      await expectWrites(last);
      await untilReady(...all);
    }
    await thief.requireShutOut(a.file.voters);
  },
);

test("stolen machine: two machines lock out one that knew the next authority", {
  timeout,
}, async () => {
  const { serial } = await step(0);
  while (!all.every(({ file }) => file.rollover)) await step(serial + 1);
  expect((await a.run("health")).output).toContain("a lockout has not finished");
  const thief = await Thief.of(c.file, kek);
  await thief.enter([a.address, b.address]);
  await thief.divert(a.file);
  expect((await a.run("cluster", "remove", c.host)).output).toContain("MACHINE_IS_VOTER");
  await c.kill();
  await until(async () => {
    const { members } = await a.admin.getCluster({ runningOnly: true });
    return members.filter(({ alive }) => alive).length === 2;
  });
  await expectWrites(a);
  await expect(a.admin.replaceAuthority({})).rejects.toThrow(`cluster remove ${c.address}`);
  expect(await a.run("cluster", "remove", c.address)).toMatchObject({ status: 0 });
  const { status, output } = await b.run(...lockout);
  expect(status, output).toBe(0);
  expect(output).toContain(`REPEAT THE LOCKOUT: ${Object.keys(a.file.wrapped)}`);
  await thief.requireShutOut([a.address, b.address]);
  await expectWrites(a);
  expect((await a.run("health")).output).not.toContain("a lockout has not finished");
});

test("stolen machine: the members that a thief has added can be removed", { timeout }, async () => {
  const thief = await Thief.of(a.file, kek);
  for (const id of [1n, 2n])
    await thief.changeMember(a.file, "addLearner", id, [`http://127.0.0.1:${id}`]);
  for (const _ of [1, 2]) {
    const refusal = await a.admin.replaceAuthority({}).catch(String);
    const [, name] = /cluster remove ([^`]+)/.exec(String(refusal)) ?? [];
    expect((await a.run("cluster", "remove", name)).output).toContain("has been removed");
  }
  expect(await a.admin.replaceAuthority({})).toMatchObject({ isDone: true });
});

test("stolen machine: if it returns, it can join even during a lockout", { timeout }, async () => {
  await c.start("serve").fails("MACHINE_SUPERSEDED");
  const { serial } = await step(0);
  while (![a, b].some(({ file }) => file.rollover?.trusted === "")) await step(serial + 1);
  await expectWrites(a);
  rmSync(c.dataDir, { recursive: true });
  await c.join(await a.token()).says();
  while (!(await step(0)).isDone) await expectWrites(c);
  expect(all.map(({ file }) => file.serial)).toEqual(all.map(() => serial + 1));
  await Promise.all(all.map((one) => one.kill()));
});
