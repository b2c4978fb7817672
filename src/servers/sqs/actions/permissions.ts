/**
 * AddPermission and RemovePermission. They edit Allow statements of the Policy attribute, which
 * have no effect.
 * @module
 */
import { batchedActions, queueActions } from "../../../state/acl/queue-actions.ts";
import { action, type Call } from "../call.ts";
import { invalidValue, required, SqsError } from "../errors.ts";
import { isAccount } from "../names.ts";
import { policyBytesMax } from "../policies.ts";
import { list, text } from "../protocol/shapes.ts";
import { withAttributes } from "../settings.ts";
import { listOf, type Statement } from "../tls-policy.ts";

const actionsMax = 7;
const statementsMax = 20;
const principalsMax = 50;

/** Only the owner of a queue may call these. */
const ownersActions = [
  "AddPermission",
  "RemovePermission",
  "CreateQueue",
  "DeleteQueue",
  "ListQueues",
  "SetQueueAttributes",
];
const knownActions = [
  "*",
  ...Object.keys(queueActions),
  ...batchedActions.map((one) => `${one}Batch`),
];

const overLimit = (text: string): SqsError => new SqsError("OverLimit", text);
const oneOrList = (items: readonly string[]) => (items.length === 1 ? items[0] : items);

function editStatements(call: Call, name: string, edit: (old: Statement[]) => Statement[]) {
  return call.edit(name, (old, { nowMs }) => {
    const empty = { Version: "2008-10-17", Id: `${call.arnOf(name)}/SQSDefaultPolicy` };
    const policy = old.attributes.Policy === undefined ? empty : JSON.parse(old.attributes.Policy);
    const Statement = edit(listOf(policy.Statement) as Statement[]);
    const Policy = Statement.length === 0 ? "" : JSON.stringify({ ...policy, Statement });
    if (Buffer.byteLength(Policy) > policyBytesMax)
      throw overLimit(`The policy would be longer than ${policyBytesMax} bytes.`);
    return withAttributes(old, { Policy }, nowMs);
  });
}

export const AddPermission = action(
  "AddPermission",
  {
    QueueUrl: text,
    Label: text,
    AWSAccountIds: list(text, "AWSAccountId"),
    Actions: list(text, "ActionName"),
  },
  async (call, input) => {
    const name = await call.queueAt(input.QueueUrl);
    const label = required(input.Label, "Label");
    const accounts = required(input.AWSAccountIds, "AWSAccountIds");
    const actions = required(input.Actions, "Actions");
    if (!/^[\w-]{1,80}$/.test(label))
      throw invalidValue(
        "Label",
        label,
        "Must have 1 to 80 letters, digits, hyphens or underscores.",
      );
    if (actions.length > actionsMax)
      throw overLimit(`${actions.length} Actions were found, maximum allowed is ${actionsMax}.`);
    if (accounts.length > principalsMax)
      throw overLimit(`A policy can have at most ${principalsMax} principals.`);
    for (const one of actions) {
      if (!knownActions.includes(one))
        throw invalidValue(
          "ActionName",
          `SQS:${one}`,
          "Please refer to the appropriate WSDL for a list of valid actions.",
        );
      if (ownersActions.includes(one))
        throw invalidValue(
          "ActionName",
          `SQS:${one}`,
          "Only the queue owner is allowed to invoke this action.",
        );
    }
    for (const one of accounts)
      if (!isAccount(one)) throw invalidValue("PrincipalId", one, "Must be a 12-digit account ID.");
    const statement = {
      Sid: label,
      Effect: "Allow",
      Principal: { AWS: oneOrList(accounts.map((one) => `arn:aws:iam::${one}:root`)) },
      Action: oneOrList(actions.map((one) => `SQS:${one}`)),
      Resource: call.arnOf(name),
    };
    return editStatements(call, name, (old) => {
      if (old.some(({ Sid }) => Sid === label))
        throw invalidValue("Label", label, "Already exists.");
      if (old.length >= statementsMax)
        throw overLimit(`A policy can have at most ${statementsMax} statements.`);
      return [...old, statement];
    });
  },
);

export const RemovePermission = action(
  "RemovePermission",
  { QueueUrl: text, Label: text },
  async (call, input) => {
    const name = await call.queueAt(input.QueueUrl);
    const label = required(input.Label, "Label");
    return editStatements(call, name, (old) => {
      if (!old.some(({ Sid }) => Sid === label))
        throw invalidValue("Label", label, "can't find label.");
      return old.filter(({ Sid }) => Sid !== label);
    });
  },
);
