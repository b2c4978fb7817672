// Goal: property 4 in docs/design/administration.md#stored-settings holds for options that affect
// each other. Without commands, a group ends up like a new database with the same configuration.
// Method: all short sequences of configurations, each of which reaches the nodes in every order.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { sized } from "../../platform/testing/sized.ts";
import { type Deployment, Operator } from "../testing/deployment.ts";
import type { Files, Subject } from "../testing/subjects.ts";

/** Each value has an option for the configuration file and a user's line, separated by `|`. */
function subjectOf(place: keyof Files, options: string[], lines: string[]): Subject {
  return {
    kind: "user",
    values: options.flatMap((option) => lines.map((line) => `${option}|${line}`)),
    filesOf(value) {
      const [option, line] = value.split("|");
      const config = `# ${value}\n${option}\n`;
      const text = line && `user ${line}\n`;
      return place === "acl" ? { config, acl: text } : { config: config + text };
    },
    valueIn: ({ config }) => config.split("\n")[0].slice(2),
    inEffect: (users) => users.all.map((user) => `${user.name} ${user}`).join("\n"),
    set: () => Promise.reject(new Error("these histories have no commands")),
  };
}

const passwords = ["", "requirepass a", "requirepass b"];
const defaults = ["", ">a", ">a >c", ">c"].map((rule) => rule && `default on ${rule} ~* &* +@all`);
const channels = ["", "acl-pubsub-default allchannels", "acl-pubsub-default resetchannels"];
const apps = ["+get", "+get +del", "+get (+set)", "&news +get"].map((one) => `app on >p ${one}`);

async function differences(subject: Subject, orders: number[][], depth: number) {
  const operator = new Operator(subject, orders[0].length === 1);
  const deploy = async (from: Deployment, value: string, order: number[]): Promise<Deployment> => {
    let deployment = from;
    for (const node of order) {
      const start = await operator.start(deployment, node, value);
      deployment = start?.after ?? expect.unreachable("a start was refused");
    }
    return deployment;
  };
  // The removal of both ways to set a password changes nothing.
  const values = subject.values.filter((value) => value !== "|");
  const fresh = (value: string) => deploy(operator.empty, value, orders[0]);
  const found: string[] = [];
  let level = new Map([[operator.empty, ""]]);
  for (let length = 0; length < depth && found.length === 0; length++) {
    const next = new Map<Deployment, string>();
    for (const [from, history] of level)
      for (const value of values)
        for (const order of length === 0 ? orders.slice(0, 1) : orders) {
          const after = await deploy(from, value, order);
          const story = `${history}${order.join("")}: ${value}; `;
          const isComplete = order.length === orders[0].length;
          if (isComplete && after.value !== (await fresh(value)).value) found.push(story);
          next.getOrInsert(after, story);
        }
    level = next;
  }
  return found.slice(0, 5);
}

const groups = {
  1: [[0]],
  2: [
    [0, 1],
    [1, 0],
  ],
  // A deployment may also stop after its first node.
  "1 or 2": [[0, 1], [1, 0], [0], [1]],
};

test.for([
  ["requirepass", "acl", 1, passwords, defaults, sized(4, 5)],
  ["requirepass", "acl", 2, passwords, defaults, sized(3, 4)],
  ["requirepass", "config", 1, passwords, defaults, sized(4, 5)],
  ["requirepass", "config", 2, passwords, defaults, sized(3, 4)],
  ["acl-pubsub-default", "acl", 1, channels, apps, sized(3, 4)],
  ["acl-pubsub-default", "acl", 2, channels, apps, sized(2, 4)],
  ["acl-pubsub-default", "acl", "1 or 2", channels.slice(0, 2), apps.slice(0, 2), sized(4, 6)],
  ["requirepass", "acl", "1 or 2", passwords.slice(0, 2), defaults, sized(3, 5)],
] as const)(
  "combinations: %s beside a line in the %s file is in effect on %s node(s)",
  { timeout: sized(300_000, 3_600_000) },
  async ([, place, size, options, lines, depth]) => {
    const subject = subjectOf(place, [...options], [...lines]);
    expect(await differences(subject, groups[size], depth)).toEqual([]);
  },
);
