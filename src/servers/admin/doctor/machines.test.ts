// Goal: the operator of a cluster with its own etcd learns whether it can lose a machine, and gets
// only advice that applies to machines.
import { expect, test } from "vitest";
import { requirePlace } from "../../../cli/machine/join-checks.ts";
import { NodeMachines } from "../../../cluster/machines/machines.ts";
import { reportMachines } from "../../../cluster/machines/report.ts";
import { keepAliveTime } from "../../../platform/process/scheduler.ts";
import type { StorageReport } from "../../../storage/log/cluster-log.ts";
import { isSpare } from "../../../storage/log/etcd/members/plan.ts";
import { etcdProblems } from "./etcds.ts";
import { lineOf } from "./problem.ts";

/** Each string lists hosts by their letters. */
const healthy = { voters: "abc", learners: "", voting: "abc", nodes: "abc", unready: "" };
type Situation = Partial<typeof healthy & Pick<StorageReport, "alarms"> & { usedBytes: number }>;

function examine({ alarms = [], usedBytes = 1, ...changes }: Situation) {
  const { voters, learners, voting, nodes, unready } = { ...healthy, ...changes };
  const addresses = (hosts: string) => [...hosts].map((host) => `${host}:6382`);
  const endpoints = [...voters].map((host) => ({
    endpoint: `https://${host}:6384`,
    name: `${host}-6382`,
    ...(voting.includes(host)
      ? { failure: "", usedBytes, fileBytes: 95, quotaBytes: 100 }
      : { failure: "timeout", usedBytes: 0, fileBytes: 0, quotaBytes: 0 }),
  }));
  const file = { voters: addresses(voters), learners: addresses(learners), nodes: {} };
  const responding = addresses(nodes).map((address) => ({
    address,
    nodeId: address[0],
    isReady: !unready.includes(address[0]),
  }));
  const machines = reportMachines(file, { endpoints, alarms }, responding);
  const roles = { groups: [0], isDirectory: true, copies: 2, clusterId: "1", members: ["other"] };
  const etcd = { ...roles, endpoints, alarms, machines };
  return {
    canLose: machines.failoverProblem === "",
    text: etcdProblems(etcd, [etcd]).map(lineOf).join("\n"),
  };
}

const only = (hosts: string) => ({ voters: "abcde", voting: hosts, nodes: hosts });
const five = only("abcde");

test.each<[string, Situation, boolean, RegExp]>([
  ["all are up", {}, true, /^$/],
  ["there is a read replica", { learners: "d", nodes: "abcd" }, true, /^$/],
  ["only two exist", { voters: "a", learners: "b" }, false, /2 of 3 machines: add machines/],
  ["a learner is dead", { learners: "d" }, true, /cluster remove d:6382/],
  ["a voter is dead", { voting: "ab", nodes: "ab" }, false, /is down.*--replace c:6382/],
  ["a member is cut off", { voting: "ab" }, false, /c:6382 is running, but does not vote/],
  ["one node is down", { nodes: "ab" }, true, /^machine c:6382 votes, but/],
  ["one node is down and one halted", { nodes: "ab", unready: "b" }, false, /fewer than two/],
  ["two are dead", { voting: "", nodes: "a" }, false, /recover --lost b:6382,c:6382 --yes` /],
  ["two respond without a majority", { voting: "", nodes: "ab" }, false, /ports between them$/],
  ["five are up", five, true, /^$/],
  ["one of five is dead", only("abcd"), true, /^machine e:6382 is down.*--replace e:6382/],
  ["two of five are dead", only("abc"), false, /d:6382, e:6382 are not.*remove d.*remove e/s],
  ["three of five are dead", { ...only("ab"), voting: "" }, false, /--lost c:6382,d:6382,e:6382 /],
  ["one of five responds", { ...only("a"), voting: "" }, false, /Omit any machine that has surv/],
  ["three of five respond without a majority", { ...only("abc"), voting: "" }, false, /them$/],
  ["the log is growing", { usedBytes: 45 }, true, /size at which writes stop/],
  ["the log is full", { alarms: [{ member: "a-6382", kind: "NOSPACE" }] }, false, /is full/],
  ["a log is corrupted", { alarms: [{ member: "b-6382", kind: "CORRUPT" }] }, false, /b:6382 has/],
])("machines: %s", (_name, situation, canLose, advice) => {
  const found = examine(situation);
  expect(found).toEqual({ canLose, text: expect.stringMatching(advice) });
  expect(found.text).not.toMatch(/etcd|quota/);
});

const subsetsOf = (hosts: string): string[] =>
  [...hosts].reduce((all, host) => all.flatMap((one) => [one, one + host]), [""]);

/** Runs the checks of the command that a line recommends. @returns false if it names none. */
async function follow(line: string, { voters, learners, voting, nodes }: typeof healthy) {
  const [, isStopped, removed] =
    /(stop it, and )?run `strongroom cluster remove (.)/.exec(line) ?? [];
  const machines = [...voters, ...learners].map((host) => {
    const isNodeUp = nodes.includes(host) && !(isStopped && host === removed);
    const isVoter = voters.includes(host);
    const isMemberUp = isVoter ? voting.includes(host) : isNodeUp;
    const names = { address: `${host}:6382`, memberId: host, nodeId: host };
    return { ...names, isVoter, isMemberUp, isNodeUp, hasStore: isNodeUp };
  });
  if (line.includes("cluster join")) {
    const replace = /--replace (.)/.exec(line)?.[1];
    requirePlace({ machines, historyId: "" }, { address: "new:6382", replace, data: null });
  }
  if (removed === undefined) return line.includes("cluster join");
  const listed = machines.map(
    (one) => ({ isLearner: !one.isVoter, isUp: one.isMemberUp }) as never,
  );
  const leaving = listed[(voters + learners).indexOf(removed)];
  const members = { removeSpare: async () => expect(isSpare(listed, leaving)).toBe(true) };
  const node = { ...keepAliveTime, cluster: { machine: { members } } };
  const real = NodeMachines.of({ node, cluster: {} } as never) as NodeMachines;
  await Object.assign(real, { list: async () => machines }).remove(removed);
  return true;
}

test.each([
  ["a", "b"],
  ["a", "bc"],
  ["ab", ""],
  ["ab", "c"],
  ["abc", ""],
  ["abc", "d"],
  ["abcd", ""],
  ["abc", "de"],
  ["abcd", "e"],
  ["abcde", ""],
  ["abcde", "f"],
  ["abcdef", ""],
])("machines: with voters %s and learners '%s', no advice is refused", async (voters, learners) => {
  let followed = 0;
  for (const others of subsetsOf(voters.slice(1)))
    for (const nodes of subsetsOf(voters.slice(1) + learners)) {
      const voting = 2 * (others.length + 1) > voters.length ? `a${others}` : "";
      const situation = { ...healthy, voters, learners, voting, nodes: `a${nodes}` };
      for (const line of examine(situation).text.split("\n")) {
        const result = await follow(line, situation).catch(String);
        expect(result, `${JSON.stringify(situation)}: ${line}`).toBeTypeOf("boolean");
        followed += Number(result);
      }
    }
  expect(followed).toBeGreaterThan(0);
});
