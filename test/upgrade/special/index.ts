/**
 * The second stored log of a level. It runs the parts of the state machine that ordinary random
 * commands do not reach.
 * @module
 */
import type { TestNode } from "../../../src/node/testing/harness.ts";
import type { Choices } from "../../differential/random.ts";
import { connect } from "../connect.ts";
import { examples, runExample, writeOnlyUser } from "../examples.ts";
import { blockClients, useTransactions } from "./clients.ts";
import { receiveKeys, removeKeys } from "./internal.ts";
import { payloadCommands } from "./payloads.ts";
import { useScripts } from "./scripts.ts";
import { sendLogged } from "./session.ts";
import { filters, jsonCommands, largeCollections, longStrings, timeSeries } from "./values.ts";

/** The time that `useSpecialCases` lets pass. */
export const specialMs = 1000;

/** @param pass - Puts the node's clock forward. */
export async function useSpecialCases(test: TestNode, c: Choices, pass: (ms: number) => void) {
  await using client = await connect(test);
  // A small budget stops the endless scripts quickly.
  await client.call("CONFIG", "SET", "work-budget", 10_000_000);
  await useScripts(client, c);
  await useTransactions(test, c);
  await blockClients(test);
  for (const commands of [payloadCommands(c), longStrings(c), jsonCommands(c), largeCollections])
    await sendLogged(client, commands);
  await sendLogged(client, filters);
  await sendLogged(client, timeSeries);
  await client.call("ACL", "SETUSER", ...writeOnlyUser, "nopass");
  for (const example of examples) await runExample(client, example, example.feature);
  await receiveKeys(test, client);
  await removeKeys(test, client, () => pass(specialMs));
}
