/**
 * The subcommands of `audit`.
 * @module
 */
import type { Command } from "commander";
import type { CliContext } from "../context.ts";
import { addRules } from "./rules.ts";
import { addVerify } from "./verify.ts";
import { addWho } from "./who.ts";

/** @param report - Called with false if a check or a search has found a problem. */
export function addAudit(program: Command, context: CliContext, report: (well: boolean) => void) {
  const audit = program.command("audit").summary("record access to keys, and check the audit log");
  addWho(audit, context, report);
  addRules(audit, context);
  addVerify(audit, context, report);
}
