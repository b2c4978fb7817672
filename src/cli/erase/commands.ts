/**
 * `strongroom erase …` erases keys by their prefix, and proves it.
 * @module
 */
import type { Command } from "commander";
import { addTarget, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { collect } from "../flags.ts";
import type { StopRequest } from "../serve/stop.ts";
import { checkFile, saveCertificate } from "./certificate.ts";
import { erase } from "./erase.ts";
import { showStatus } from "./status.ts";

const examples = `
Examples:
  $ strongroom erase --prefix tenant:42: --prefix cache:42: --data-dir rooms
  $ strongroom erase --prefix user:7: --now --yes --wait --data-dir rooms
  $ strongroom erase certificate ID --out erased.json --data-dir rooms`;

export function addErase(program: Command, context: CliContext, stop: StopRequest): void {
  const command = addTarget(program.command("erase"))
    .summary("delete keys by their prefix, and erase them from the nodes and backups")
    .description(
      "Deletes the keys with these prefixes in all databases and all groups. This cannot be " +
        "undone, not even by a restore. An erasure cycle then removes them from the files, and " +
        "issues a certificate. The application must stop writing these keys first. In a " +
        "cluster, an external etcd keeps the data until you replace and destroy the KEKs.",
    )
    .option("--prefix <text>", "key name prefix, not a pattern (repeatable)", collect)
    .option("--prefix-file <path>", "file with one prefix per line")
    .option("--dry-run", "only count the keys of each prefix")
    .option("--literal", "accept prefixes that look like mistakes, such as one that ends in *")
    .option("--now", "start a cycle immediately, then delete all older backups")
    .option("--wait", "start a cycle immediately, and wait for the certificate")
    .option("--yes", "confirm --now, or a prefix that ends in a digit")
    .option("--request-id <hex>", "retry a request whose response was lost")
    .addHelpText("after", examples)
    .action((options: Options) => erase(context, options, stop));
  // The parent command handles the flags that select the node, wherever they appear.
  const optionsOf = (subcommand: Command): Options => subcommand.optsWithGlobals();
  addTarget(command.command("status"))
    .summary("show the erasures, the cycle and the public key")
    .description("Shows the progress of erasure in each group, and what it is waiting for.")
    .argument("[id]", "show only this erasure", "")
    .addHelpText("after", "\nExample:\n  $ strongroom erase status --data-dir rooms")
    .action((id: string, _, own: Command) => showStatus(context, optionsOf(own), id));
  addTarget(command.command("certificate"))
    .summary("save the signed certificate of an erasure")
    .description("Collects the signed statements of all groups into one JSON file.")
    .argument("<id>", "id of an erasure, number of a cycle, or `latest`")
    .option("--out <path>", "path of the new file; default: print it")
    .addHelpText("after", "\nExample:\n  $ strongroom erase certificate latest --out erased.json")
    .action((id: string, _, own: Command) => saveCertificate(context, optionsOf(own), id));
  command
    .command("check")
    .summary("verify a certificate against the public key")
    .description("Needs no node and no KEK. The exit status is 0 only if the certificate is valid.")
    .argument("<file>", "the certificate")
    .requiredOption(
      "--public-key <key>",
      "the key from `erase status`, or a file containing it (repeatable)",
      collect,
    )
    .option("--previous <file>", "also check that it directly follows this certificate")
    .option("--json", "print JSON")
    .addHelpText("after", "\nExample:\n  $ strongroom erase check erased.json --public-key KEY")
    .action((path: string, _, own: Command) => checkFile(context, optionsOf(own), path));
}
