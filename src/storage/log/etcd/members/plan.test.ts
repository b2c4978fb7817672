// Goal: a join never adds a voter, stops at two voters, or drops a machine that is still needed.
// Method: apply the steps to a list in which capitals are voters, and "-" marks a dead member.
import { expect, test } from "vitest";
import { type ExaminedMember, isSpare, type Joiner, nextJoinStep } from "./plan.ts";

function member(word: string): ExaminedMember {
  const id = word[0].toLowerCase();
  const isUp = !word.includes("-");
  const hasCaughtUp = word.length === 1;
  return { id, peerUrl: id, clientUrl: id, isLearner: id === word[0], isUp, hasCaughtUp };
}

function steps(list: string, given: Partial<Joiner>): string {
  const joiner = { peerUrl: "n", replaces: undefined, hasStore: true, wasAdded: false, ...given };
  let members = list.split(" ").map(member);
  const taken: string[] = [];
  while (taken.length < 9) {
    const step = nextJoinStep(members, joiner);
    const about = "member" in step ? step.member : step.kind === "full" && step.deadLearner;
    taken.push(about ? `${step.kind} ${about.id}` : step.kind);
    if (step.kind === "add") members.push({ ...member("n"), peerUrl: step.peerUrl });
    else if (step.kind === "remove") members = members.filter((one) => one !== about);
    else if (step.kind === "promote") Object.assign(step.member, { isLearner: false });
    else break;
  }
  return taken.join(", ");
}

const ofC = { replaces: "c" };

test.each([
  ["the second machine stays a learner", "A", {}, "add, await-pair"],
  ["the third machine promotes both", "A b", {}, "add, promote b, promote n, done"],
  ["a lagging learner delays both promotions", "A b?", {}, "add, await-pair"],
  ["a lagging joiner waits", "A B n?", {}, "catch-up"],
  ["an interrupted promotion is completed", "A B n", {}, "promote n, done"],
  ["the second of two voters completes a pair", "A N b", {}, "promote b, done"],
  ["the fourth machine gets no vote", "A B C", {}, "add, done"],
  ["the fifth promotes the fourth first", "A B C d", {}, "add, promote d, promote n, done"],
  ["the fifth continues between the promotions", "A B C D n", {}, "promote n, done"],
  ["the fifth waits for a dead fourth", "A B C d-", {}, "add, await-pair"],
  ["the fifth waits for a lagging fourth", "A B C d?", {}, "add, await-pair"],
  ["a sixth machine is refused", "A B C D E", {}, "full"],
  ["a sixth is refused during the promotions", "A B C d e", {}, "full"],
  ["a dead one of five is replaced", "A B C- D E", ofC, "remove c, add, promote n, done"],
  ["a live one of five is replaced", "A B C D E", ofC, "add, promote n, remove c, done"],
  ["a replacement leaves the read replica alone", "A B C d", ofC, "add, promote n, remove c, done"],
  ["a read replica is replaced by another", "A B c D", ofC, "remove c, add, done"],
  ["an early vote does not end the copy", "A B C D N", { ...ofC, hasStore: false }, "await-store"],
  ["a dead learner is named, but not removed", "A B c- D E", {}, "full c"],
  ["a third learner waits for the first two", "A b c-", {}, "await-room"],
  ["a dead voter is removed first", "A B C-", ofC, "remove c, add, promote n, done"],
  ["a live voter is removed last", "A B C", ofC, "add, promote n, remove c, done"],
  [
    "a live voter stays until its data is copied",
    "A B C",
    { ...ofC, hasStore: false },
    "add, await-store",
  ],
  ["one of five has only one successor", "A B C D E f", ofC, "full"],
  ["an address can be reused", "A B C", { ...ofC, peerUrl: "c" }, "remove c, add, promote n, done"],
  ["a removed learner does not add itself again", "A", { wasAdded: true }, "removed"],
])("join: %s", (_name, list, joiner, expected) => {
  expect(steps(list, joiner)).toBe(expected);
});

test.each([
  ["A B C-", "c"],
  ["A B- C-", ""],
  ["A B- c", "c"],
  ["A B C- D-", ""],
  ["A B C- d", "c,d"],
  ["A B C", ""],
  ["A B C d", "d"],
  ["A B C D", "a,b,c,d"],
  ["A B C D E", "a,b,c,d,e"],
  ["A B C D E-", "e"],
  ["A B C D- E-", "d,e"],
  ["A B C- D- E-", ""],
  ["A B C D-", "d"],
])("remove: only a member that the others can spare may leave %s", (list, expected) => {
  const members = list.split(" ").map(member);
  expect(members.flatMap((one) => (isSpare(members, one) ? [one.id] : [])).join()).toBe(expected);
});
