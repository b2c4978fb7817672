/**
 * `keys proof` proves that no data is left under a key, or lists the remaining data.
 * @module
 */

import type { Command } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import type { Proof } from "../../replica/api/key-api.ts";
import { verdictOf } from "../../servers/admin/proof-verdict.ts";
import { keyIdOf } from "../admin/arguments.ts";
import { addGroupTarget, inNamedGroups } from "../admin/groups.ts";
import { print, renderTime, save } from "../admin/print.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { readText } from "../files.ts";
import { settingsOf } from "../settings/read.ts";
import { renderBytes, renderTable } from "../table.ts";
import { keksOf } from "../verify/command.ts";

/** The output lines. */
function renderProof(view: Proof): string[] {
  const facts = [
    ["key", `${view.keyId} (${view.purpose || "plaintext"}), ${view.state}`],
    ["cluster", view.clusterId],
    ["node", view.nodeId],
    ["at", `entry ${view.appliedIndex}, ${renderTime(view.timeMs)}`],
    ["examined", `${view.filesExamined} files`],
  ];
  const rows = view.counted.map(({ surface, count, bytes, files }) => [
    surface,
    count,
    renderBytes(bytes),
    files.join(" "),
  ]);
  return [
    ...renderTable(facts),
    "",
    ...renderTable([["surface", "found", "size", "files"], ...rows]),
    "",
    ...verdictOf(view),
    `signed with log key ${view.macKeyId}: ${view.mac}`,
  ];
}

/** Checks a saved proof against a data directory of its cluster. Needs no running node. */
async function checked(context: CliContext, path: string, options: Options): Promise<Proof> {
  // Loaded only here, so that the other commands start faster.
  const { checkProof } = await import("../../key-management/proof-check.ts");
  const { loadPrimitives } = await import("../../platform/crypto/primitives.ts");
  const { openKeks } = await import("../../crypto/kek/kek-set.ts");
  const { disk } = context;
  const settings = settingsOf(context, { ...options });
  const opened = await openKeks(keksOf(context, settings));
  try {
    const deps = { disk, primitives: loadPrimitives(), keks: opened.keks };
    return await checkProof(deps, settings["data-dir"], readText(context, path, "--verify"));
  } finally {
    opened.close();
  }
}

/** @param end - Called with false if data is left under the key. */
export function addKeysProof(
  keys: Command,
  context: CliContext,
  end: (clean: boolean) => void,
): void {
  addGroupTarget(keys.command("proof"))
    .summary("count the data that is left under a key")
    .description(
      "Counts the data under a key in all of the node's files, and signs the result. The exit " +
        "status is 0 only if there is none.",
    )
    .argument("[id]", "id of the key, or 0 for unencrypted data")
    .option("--out <path>", "also write the proof to a new file, as JSON")
    .option("--verify <path>", "check a saved proof, without a running node")
    .option("--kek <spec...>", "with --verify: KEK of the data directory")
    .addHelpText("after", "\nExample:\n  $ strongroom keys proof 1 --json --data-dir rooms")
    .action(async (given: string | undefined, options: Options) => {
      const { verify } = options;
      if (typeof verify === "string") {
        const proof = await checked(context, verify, options);
        print(context, options, proof, renderProof);
        context.err("The signature is valid.");
        end(proof.clean);
        return;
      }
      const keyId = keyIdOf(given ?? "", 0);
      if (options.group === "all" && options.out !== undefined)
        throw new StrongroomError("CONFIG_INVALID", "--out saves one proof: use --group NUMBER");
      await inNamedGroups(context, options, async (context, options) => {
        const { proof } = await (await clientOf(context, options)).getProof({ keyId });
        const { out } = options;
        if (typeof out === "string") save(out, `${JSON.stringify(proof, null, 2)}\n`);
        print(context, options, proof, renderProof);
        end(proof.clean);
      });
    });
}
