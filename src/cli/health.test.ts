// Goal: `health` names each alarm, fails only for a critical one, and can acknowledge it.

import { expect, onTestFinished, test, vi } from "vitest";
import { systemRandom } from "../platform/crypto/random.ts";
import { systemClock } from "../platform/process/clock.ts";
import { systemVolumes } from "../platform/volumes/volumes.ts";
import type { NodeMetrics } from "../replica/metrics.ts";
import { disk, openTestPort } from "../servers/admin/testing/port.ts";
import { type Parts, run } from "./program.ts";
import type { ServedNode } from "./serve/serve.ts";
import { StopRequest } from "./serve/stop.ts";

async function healthWith(change: Partial<NodeMetrics>, ...flags: string[]) {
  const port = await openTestPort();
  onTestFinished(() => port.close());
  const metrics = { ...port.node.metrics(), ...change };
  vi.spyOn(port.node, "metrics").mockReturnValue(metrics);
  const lines: string[] = [];
  const out = (line: string): void => void lines.push(line);
  const system = { disk, random: systemRandom, volumes: systemVolumes, clock: systemClock };
  const context = { ...system, out, err: out, environment: {}, home: port.stateDir };
  const argv = ["health", "--data-dir", port.directory, "--state-dir", port.stateDir, ...flags];
  const parts = {} as Parts<ServedNode>;
  const status = await run(argv, { context, parts, stop: new StopRequest(), version: "0" });
  return { status, text: lines.join("\n"), calls: port.node.calls };
}

test("health: an alarm about lost data says when it occurred, and how to end it", async () => {
  const unacknowledgedAlarms = new Map([["entry-skipped", 0] as const]);
  expect(await healthWith({ unacknowledgedAlarms })).toMatchObject({
    status: 3,
    text: expect.stringMatching(
      /^CRITICAL .*1970-01-01.*--acknowledge entry-skipped` \[entry-skipped\]/,
    ),
  });
});

test("health: a routine alarm is mentioned, but is not a finding", async () => {
  const alarmAgesMs = new Map([["snapshot-received", 0] as const]);
  expect(await healthWith({ alarmAgesMs })).toMatchObject({
    status: 0,
    text: expect.stringMatching(/^no alarm\n.*need no action: snapshot-received$/s),
  });
});

test("health: only a known alarm can be acknowledged", async () => {
  const { calls } = await healthWith({}, "--acknowledge", "entry-skipped");
  expect(calls).toContainEqual(["acknowledgeAlarm", "entry-skipped"]);
  expect((await healthWith({}, "--acknowledge", "entry-skiped")).status).toBe(2);
});
