// Goal: a script can tell a server command from a command that does not exist.
import { expect, test } from "vitest";
import { Args } from "../commands/args.ts";
import { findCallable } from "./callable.ts";

test("callable: a server command is only for clients, and a name with a bar is unknown", () => {
  expect(findCallable("client", Args.of("list"))).toBeNull();
  expect(findCallable("client|list", Args.of())).toBeUndefined();
});
