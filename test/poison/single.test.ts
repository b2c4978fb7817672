// Goal: a request that throws, loops or kills a single node costs at most two restarts and no
// acknowledged write, without an operator. A client that repeats it is blocked.
// Method: the test build of the program, under the supervisor of `npm start`.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { stateDir } from "../support/server.ts";
import { allCases, isAnswered, requests, restartsMax, TestBuild } from "./requests.ts";

const someCases: typeof allCases = [
  ["exception", "sqs"],
  ["loop", "script"],
  ["oom", "waiter"],
];

test.each(sized(someCases, allCases))("%s in a %s heals unattended", async (fault, place) => {
  const node = await new TestBuild().startWith();
  await node.eventually("SET", "kept", "1");
  expect(await requests[place].send(node, fault)).toBe(false);
  expect(await node.eventually("KEYS", "*")).toEqual(["kept"]);
  expect(node.restarts).toBe(restartsMax[fault]);
  const blame = `command ${requests[place].command} of user default`;
  expect(node.output).toMatch(new RegExp(`"entry-dropped".*${blame}`));
  expect(node.output).not.toContain("s3cr3t");
  expect((await node.stop()).status).toBe(0);
});

test("without the addon, a repeating attacker is blocked until ACL UNBLOCK", async () => {
  const node = await new TestBuild(undefined, { STRONGROOM_NATIVE: "off" }).startWith();
  await node.eventually("ACL", "SETUSER", "mallory", "on", ">word", "~*", "+@write");
  const attack = async (fault: string) => {
    await node.eventually("PING");
    const client = await node.client();
    await client.call("AUTH", "mallory", "word");
    return client.send("POISON", "lost", fault).finally(() => client.close());
  };
  expect(await isAnswered(attack("segfault"))).toBe(false);
  expect(await isAnswered(attack("overrun"))).toBe(false);
  expect(String(await attack("exception"))).toContain("[COMMAND_BLOCKED]");
  expect(node.restarts).toBe(3);
  expect(await node.eventually("ACL", "UNBLOCK", "mallory")).toBe(1);
  expect(await isAnswered(attack("exception"))).toBe(false);
  expect(await node.eventually("DBSIZE")).toBe(0);
  expect((await node.stop()).status).toBe(0);
  const audit = readdirSync(stateDir, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith("audit.jsonl"))
    .map((name) => readFileSync(join(stateDir, name), "utf8"));
  expect(audit.join()).toMatch(/"block-command".*"user":"mallory".*"command":"poison"/);
});
