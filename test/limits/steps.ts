/**
 * The steps that the tests of all container sizes share.
 * @module
 */
import { onTestFinished } from "vitest";
import { Container } from "./container.ts";
import type { Loads } from "./loads.ts";
import { fixtures, type Request } from "./requests.ts";

export async function openContainer(mib: number, flags: string[] = []): Promise<Container> {
  const node = new Container(mib, flags);
  onTestFinished(() => node.kill());
  await node.restart();
  await node.send(fixtures);
  await node.indexed();
  return node;
}

/** The key keeps its value until the next request, so that a restart has to replay or load it. */
export async function run(
  node: Container,
  request: Request,
  key = "k",
  limits = node.limits,
): Promise<string> {
  await node.send([["DEL", key]]);
  const commands = request
    .commands(limits)
    .map((words) => words.map((word) => (word === "k" ? key : word)));
  if (commands[0][0] === "MULTI") return node.send(commands);
  // Several huge replies at once could exceed the limit on all output.
  let replies = "";
  for (const command of commands) replies += await node.send([command]);
  return replies;
}

export async function restart(node: Container, step: string): Promise<void> {
  await node.restart();
  await node.check(`a restart after ${step}`);
}

export async function fillAll(node: Container, loads: Loads): Promise<void> {
  for (const [name, fill] of Object.entries(loads)) {
    await fill(node);
    await node.check(name);
  }
}
