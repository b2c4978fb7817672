// Goal: every command can be renamed or disabled, and no new name can hide another command.
import { expect, test } from "vitest";
import { listedCommands } from "../state/acl/catalog.ts";
import { queueContainer } from "../state/acl/queue-actions.ts";
import { redisCommandNames } from "./command-names.ts";

test("command names: command-names.ts lists exactly the commands that exist, in order", () => {
  const names = listedCommands.map(({ name }) => name);
  expect([...redisCommandNames]).toEqual(
    names.filter((name) => name !== queueContainer && !name.includes("|")),
  );
});
