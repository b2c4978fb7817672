// Goal: etcd's leader follows the group's, but a transfer, which interrupts writes, is never
// attempted in a troubled cluster, and is not repeated often.
import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { attractEtcdLeader } from "./etcd-leader.ts";

const voter = { id: "1", peerUrl: "", clientUrl: "https://a:12", isLearner: false, isUp: true };
const current = { ...voter, hasCaughtUp: true };
const remote = { ...current, clientUrl: "https://b:12" };
const replica = { ...current, isLearner: true };
const calm = {
  members: async () => [current, current, current],
  move: async () => true,
  slowness: null as string | null,
  rollover: undefined as { trusted: string; chain: string } | undefined,
};
const fail = () => Promise.reject(new StrongroomError("LOG_UNREACHABLE"));

/** @returns what one run of the job has done. */
async function run(changes: Partial<typeof calm>): Promise<string[]> {
  const { members, move, slowness, rollover } = { ...calm, ...changes };
  const done: string[] = [];
  const moveLeader = (url: string): Promise<boolean> => {
    done.push(url);
    return move();
  };
  const deps = {
    scheduler: { delay: async (ms: number) => void done.push(`${ms / 1000} s`) },
    alarm: (event: string) => void done.push(event),
    machine: { file: { address: "a:10", rollover }, members: { examine: members, moveLeader } },
    speed: { slowness },
  };
  await attractEtcdLeader(deps, new AbortController().signal);
  return done;
}

test("etcd's leader: it is fetched by a steady leader, which then pauses", async () => {
  expect(await run({})).toEqual(["30 s", "https://a:12", "600 s"]);
  for (const more of [[{ ...remote, isLearner: true, hasCaughtUp: false }], [remote, remote]])
    expect(await run({ members: async () => [current, remote, remote, ...more] })).toHaveLength(3);
  expect(await run({ move: async () => false })).toEqual(["30 s", "https://a:12"]);
  expect((await run({ move: fail })).slice(2)).toEqual(["etcd-leader-not-moved", "600 s"]);
});

test.for<[string, Partial<typeof calm>]>([
  ["this machine is slow", { slowness: "its disk" }],
  ["a member lags", { members: async () => [current, current, { ...voter, hasCaughtUp: false }] }],
  ["one joins", { members: async () => [current, current, { ...current, isLearner: true }] }],
  ["this machine has no vote", { members: async () => [remote, remote, remote, replica] }],
  ["one is missing", { members: async () => [current, current] }],
  ["etcd has no majority", { members: fail }],
  ["a lockout is in progress", { rollover: { trusted: "", chain: "" } }],
])("etcd's leader: it stays where it is if %s", async ([, changes]) => {
  expect(await run(changes)).toEqual(["30 s"]);
});
