// Goal: a Deny statement is either enforced or refused.
// Method: the same requests with and without TLS, on queues with the policies that tools generate.
// @module-tag virtual-time
import { afterEach, beforeEach, expect, test } from "vitest";
import { actions } from "../actions/index.ts";
import { arnOf, requestOf, TestQueues, urlOf } from "../testing/harness.ts";

let sqs: TestQueues;
beforeEach(async () => {
  sqs = await new TestQueues().open();
});
afterEach(() => sqs.close());

const insecure = { "aws:SecureTransport": "false" };
const usual = { Effect: "Deny", Principal: "*", Action: "sqs:*", Condition: { Bool: insecure } };
const policyOf = (change: object) => ({
  Policy: JSON.stringify({ Statement: [{ Effect: "Allow" }, { ...usual, ...change }] }),
});

async function isDenied(action: string, name: string, isSecure = false): Promise<boolean> {
  const TaskHandle = Buffer.from(`${"0".repeat(32)}:${name}`).toString("base64url");
  const input = { QueueUrl: urlOf(name), QueueName: name, SourceArn: arnOf(name), TaskHandle };
  const { body } = await sqs.raw({ ...requestOf(action, input), isSecure });
  return String(body).includes("requires TLS");
}

test("TLS policy: every action on the queue is denied without TLS, and only then", async () => {
  await sqs.create("all", policyOf({ Resource: "arn:aws:sqs:eu-west-1:111122223333:all" }));
  const permitted: string[] = [];
  for (const action of actions.keys()) if (!(await isDenied(action, "all"))) permitted.push(action);
  expect(permitted).toEqual(["CreateQueue", "ListQueues"]);
  expect(await sqs.service.operations.purge(null, { queue: "all" })).toBe(0);
  for (const action of ["SendMessage", "DeleteQueue"])
    expect(await isDenied(action, "all", true)).toBe(false);
});

test("TLS policy: it applies to the actions and queues that it names", async () => {
  const service = { "aws:PrincipalIsAWSService": "false" };
  const cases: [change: object, send: boolean, receive: boolean][] = [
    [{ Principal: { AWS: "*" }, Action: "SQS:*", Resource: ["arn:aws:sqs:*:*:some*"] }, true, true],
    [{ Action: "*", Condition: { BoolIfExists: { "aws:securetransport": [false] } } }, true, true],
    [{ Condition: { Bool: { ...insecure, ...service } } }, true, true],
    [{ Condition: { Bool: { "aws:SecureTransport": "False" } } }, true, true],
    [{ Resource: "/111122223333/some*" }, true, true],
    [{ Action: ["sqs:Send*"] }, true, false],
    [{ Action: undefined, NotAction: "sqs:SendMessage" }, false, true],
    [{ Action: null, NotAction: "sqs:SendMessage" }, false, true],
    [{ Sid: null, NotAction: null, Resource: null, NotResource: null }, true, true],
    [
      { Principal: { AWS: "*", Service: null }, Condition: { Bool: insecure, Null: null } },
      true,
      true,
    ],
    [{ Resource: arnOf("other") }, false, false],
  ];
  for (const [n, [change, ...expected]] of cases.entries()) {
    const name = `some${n}`;
    await sqs.create(name, policyOf(change));
    const found = [await isDenied("SendMessage", name), await isDenied("ReceiveMessage", name)];
    expect(found, JSON.stringify(change)).toEqual(expected);
  }
});

test("TLS policy: any other Deny statement is refused", async () => {
  for (const change of [
    { Condition: undefined },
    { Condition: { Bool: { "aws:SecureTransport": "true" } } },
    { Condition: { Bool: { "aws:PrincipalIsAWSService": "false" } } },
    { Condition: { Bool: insecure, IpAddress: { "aws:SourceIp": "10.0.0.0/8" } } },
    { Principal: { AWS: "111122223333" } },
    { NotResource: arnOf("other") },
    { Action: undefined },
    { Action: null },
    { Action: [null] },
    { Condition: { Bool: { "aws:SecureTransport": null } } },
    { Action: [1] },
  ]) {
    const created = await sqs.ask("CreateQueue", { QueueName: "no", Attributes: policyOf(change) });
    expect(created.error, JSON.stringify(change)).toBe("400 InvalidAttributeValue");
  }
});
