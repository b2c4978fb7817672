/**
 * `strongroom encryption …` migrates an unencrypted database to encryption, step by step.
 * @module
 */
import type { Command } from "commander";
import type { AdminClient, Done } from "../../servers/admin/client.ts";
import { longChange } from "../admin/call.ts";
import { addGroupTarget, inGroups } from "../admin/groups.ts";
import { print, since } from "../admin/print.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { renderTable } from "../table.ts";

interface Step {
  readonly name: string;
  readonly summary: string;
  readonly description: string;
  /** Printed when the step is complete. */
  readonly doneText: string;
  readonly call: (client: AdminClient, requestId: string) => Promise<Done>;
}

const steps: readonly Step[] = [
  {
    name: "bootstrap",
    summary: "create the first keys of an unencrypted database",
    description:
      "Creates the storage, log and index keys, wrapped by every KEK. This does not encrypt any " +
      "data yet; continue with `encryption enable-storage`.",
    doneText: "the first keys were created",
    call: (client, requestId) => client.bootstrap({ requestId }),
  },
  {
    name: "enable-storage",
    summary: "encrypt all new data in the store",
    description:
      "From now on, all data that is written to the store is encrypted. This cannot be undone. " +
      "Then run `keys rewrite 0 --wait` to encrypt the existing data.",
    doneText: "the store is encrypted",
    call: (client, requestId) => client.enableStorageEnvelope({ requestId }),
  },
  {
    name: "enable-log",
    summary: "encrypt the log",
    description:
      "From now on, every log entry is encrypted, and old plaintext entries are deleted. This " +
      "cannot be undone. This is the last step: the store must no longer contain plaintext.",
    doneText: "the log is encrypted",
    call: (client, requestId) => client.enableLogEnvelope({ requestId }),
  },
];

function addStep(encryption: Command, context: CliContext, step: Step): void {
  addGroupTarget(encryption.command(step.name))
    .summary(step.summary)
    .description(step.description)
    .option("--request-id <hex>", "retry a request whose response was lost")
    .addHelpText("after", `\nExample:\n  $ strongroom encryption ${step.name} --data-dir rooms`)
    .action(async (options: Options) => {
      await inGroups(context, options, async (context, options) => {
        const client = await clientOf(context, options);
        const answer = await longChange(context, options, (id) => step.call(client, id));
        print(context, options, answer, (view) => [`${step.doneText}, ${since(view)}`]);
      });
    });
}

function addCapability(encryption: Command, context: CliContext): void {
  addGroupTarget(encryption.command("capability"))
    .summary("show whether the node can encrypt")
    .description("Shows whether the node has everything it needs to encrypt its data.")
    .addHelpText("after", "\nExample:\n  $ strongroom encryption capability --data-dir rooms")
    .action(async (options: Options) => {
      await inGroups(context, options, async (context, options) => {
        const answer = await (await clientOf(context, options)).getCapability();
        print(context, options, answer, (view) => {
          const yes = (value: boolean): string => (value ? "yes" : "no");
          const epochs = Object.entries(view.localEpochs).map(([id, at]) => `key ${id}: ${at}`);
          return renderTable([
            ["node", `${view.nodeId} (${view.fullNodeId})`],
            ["build", view.build],
            ["can encrypt", yes(view.encryptionCapable)],
            ["encryption", view.encryption],
            ["KEK configured", yes(view.kekConfigured)],
            ["keyring file", view.sidecarPresent ? `usable: ${yes(view.sidecarUsable)}` : "none"],
            ["local epochs", epochs.length === 0 ? "-" : epochs.join(", ")],
          ]);
        });
      });
    });
}

export function addEncryption(program: Command, context: CliContext): void {
  const encryption = program
    .command("encryption")
    .summary("encrypt an unencrypted database")
    .description("Encrypts an unencrypted database step by step, without downtime.");
  addCapability(encryption, context);
  for (const step of steps) addStep(encryption, context, step);
}
