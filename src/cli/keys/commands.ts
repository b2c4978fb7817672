/**
 * `strongroom keys …` shows and changes the keys of a running node.
 * @module
 */
import type { Command } from "commander";
import type { CliContext } from "../context.ts";
import { arrangeCommands, type CommandSections } from "../help.ts";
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

const description = `Shows and changes the keys of a running node. Data keys encrypt the data, \
and your key encryption keys (KEKs) encrypt, or wrap, the data keys.

Replacing a data key takes three steps. \`rotate\` creates a key for new writes, \`rewrite\` \
re-encrypts the data that is still under the old key, and \`retire\` then destroys the old key. \
Replacing a KEK takes only \`rewrap\`, which keeps the data keys and rewrites no data. If a KEK \
has leaked, the data keys must change too, so use \`lockout\` instead.`;

const sections: CommandSections = {
  "Inspect:": ["status", "history", "proof"],
  "Replace a data key:": ["rotate", "rewrite", "retire", "fence"],
  "Replace a KEK:": ["rewrap", "lockout"],
  "Repair:": ["resync", "register", "skip"],
};

const examples = `
Examples:
  Replace the storage key, whose id is 1 in a new database:
  $ strongroom keys rotate storage
  $ strongroom keys rewrite 1 --wait
  $ strongroom keys retire 1 --yes`;

/** @param end - Called with false if the command succeeded but found a problem. */
export function addKeys(program: Command, context: CliContext, end: (well: boolean) => void): void {
  const keys = program
    .command("keys")
    .summary("show and change the keys of a running node")
    .description(description)
    .addHelpText("after", examples);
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
  arrangeCommands(keys, sections);
}
