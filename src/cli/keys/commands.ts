/**
 * `strongroom keys …` shows and changes the keys of a running node.
 * @module
 */
import type { Command } from "commander";
import type { CliContext } from "../context.ts";
import { addKeysHistory } from "./history.ts";
import { addKeysLockout } from "./lockout.ts";
import { addKeysProof } from "./proof.ts";
import { addKeysResync } from "./resync.ts";
import { addKeysFence, addKeysRetire } from "./retire.ts";
import { addKeysRewrap } from "./rewrap.ts";
import { addKeysRewrite } from "./rewrite.ts";
import { addKeysRotate } from "./rotate.ts";
import { addKeysStatus } from "./status.ts";
import { addKeysRegister, addKeysSkip } from "./writer.ts";

/** @param end - Called with false if the command succeeded but found a problem. */
export function addKeys(program: Command, context: CliContext, end: (well: boolean) => void): void {
  const keys = program
    .command("keys")
    .summary("show and change the keys of a running node")
    .description("Shows, rotates, rewraps, rewrites and retires the keys of a running node.");
  addKeysStatus(keys, context);
  addKeysHistory(keys, context);
  addKeysRotate(keys, context);
  addKeysRewrap(keys, context, end);
  addKeysLockout(keys, context);
  addKeysRewrite(keys, context, end);
  addKeysFence(keys, context);
  addKeysRetire(keys, context);
  addKeysProof(keys, context, end);
  addKeysResync(keys, context);
  addKeysRegister(keys, context);
  addKeysSkip(keys, context);
}
