/**
 * `version` prints what a bug report or an upgrade needs to know about this installation.
 * @module
 */
import type { Command } from "commander";
import { thisBuild } from "../base/feature-level.ts";
import { print } from "./admin/print.ts";
import type { Options } from "./admin/target.ts";
import type { CliContext } from "./context.ts";
import { renderTable } from "./table.ts";

export function addVersion(program: Command, context: CliContext, version: string): void {
  program
    .command("version")
    .summary("show the version of this program")
    .description("Shows the version of this program. `status` describes a running node.")
    .option("--json", "print JSON")
    .addHelpText("after", "\nExample:\n  $ strongroom version --json")
    .action(async (options: Options) => {
      const { loadNative } = await import("../platform/native/native.ts");
      const facts = {
        version,
        featureLevelMin: thisBuild.levelMin,
        featureLevelMax: thisBuild.levelMax,
        node: process.versions.node,
        openssl: process.versions.openssl,
        platform: `${process.platform}-${process.arch}`,
        addon: loadNative() !== null,
      };
      print(context, options, facts, () =>
        renderTable([
          ["Strongroom", version],
          ["feature levels", `${facts.featureLevelMin} to ${facts.featureLevelMax}`],
          ["Node.js", `${facts.node} with OpenSSL ${facts.openssl}, on ${facts.platform}`],
          ["native addon", facts.addon ? "available" : "not available, so nodes are slower"],
        ]),
      );
    });
}
