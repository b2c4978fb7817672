/**
 * `keys rewrap` changes which KEKs wrap the data keys. Without a flag, it only tests all KEKs.
 * @module
 */
import type { Command } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import { absoluteSpec } from "../../crypto/kek/spec.ts";
import { confirmed, longChange } from "../admin/call.ts";
import { addGroupTarget, inGroups } from "../admin/groups.ts";
import { print, since } from "../admin/print.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { renderTable } from "../table.ts";
import { healthText, latencyText } from "./status.ts";

const examples = `
Without a flag, the command tests whether each KEK can wrap and unwrap keys, and exits with status 3
if one fails.
You can only add a KEK from the node's configuration: add the line \`kek SPEC\` to its file and
send SIGHUP to the node.
The old wrapped keys are purged from older files before the command returns. Replace a KEK with
itself to rewrap the keys with its newest version. The node's backup timeline is updated too.

Examples:
  $ strongroom keys rewrap --data-dir rooms
  $ strongroom keys rewrap --add file:/etc/strongroom/second.kek --data-dir rooms
  $ strongroom keys rewrap --replace local:1f0c… --by file:/etc/strongroom/third.kek --yes
  $ strongroom keys rewrap --remove local:1f0c… --yes --data-dir rooms`;

function textOf(options: Options, name: string): string | null {
  const value = options[name];
  return typeof value === "string" ? value : null;
}

/** @returns true if every KEK works. */
async function probe(context: CliContext, options: Options): Promise<boolean> {
  const { keks } = await (await clientOf(context, options)).probeKeks();
  print(context, options, { keks }, () => {
    const head = ["KEK", "provider", "health", "latency"];
    const rows = keks.map((one) => [one.id, one.provider, healthText(one), latencyText(one)]);
    return rows.length === 0 ? ["no KEK is configured"] : renderTable([head, ...rows]);
  });
  return keks.every(({ healthy }) => healthy);
}

/** @returns false if a tested KEK does not work. */
async function run(context: CliContext, options: Options): Promise<boolean> {
  const [add, remove, replace, by] = ["add", "remove", "replace", "by"].map((name) =>
    textOf(options, name),
  ) as [string | null, string | null, string | null, string | null];
  const wanted = [add, remove, replace].filter((one) => one !== null).length;
  if (wanted > 1)
    throw new StrongroomError("CONFIG_INVALID", "use only one of --add, --remove and --replace");
  if ((replace === null) !== (by === null))
    throw new StrongroomError("CONFIG_INVALID", "--replace and --by must be used together");
  if (wanted === 0) return probe(context, options);
  const client = await clientOf(context, options);
  if (add !== null) {
    const answer = await longChange(context, options, (requestId) =>
      client.addKek({ spec: absoluteSpec(add), requestId }),
    );
    print(context, options, answer, (view) => [`added KEK ${view.kekId}, ${since(view)}`]);
    return true;
  }
  const gone = remove ?? (replace as string);
  confirmed(options, `the keys wrapped by KEK ${gone} will be destroyed`);
  const ignoreBackup = options.ignoreBackup === true;
  if (by === null) {
    const answer = await longChange(context, options, (requestId) =>
      client.removeKek({ kekId: gone, ignoreBackup, requestId }),
    );
    print(context, options, answer, (view) => [`removed KEK ${gone}, ${since(view)}`]);
    return true;
  }
  const answer = await longChange(context, options, (requestId) =>
    client.replaceKek({ kekId: gone, spec: absoluteSpec(by), ignoreBackup, requestId }),
  );
  print(context, options, answer, (view) => [
    view.kekId === gone
      ? `wrapped the keys again with ${gone}, ${since(view)}`
      : `replaced ${gone} by ${view.kekId}, ${since(view)}`,
  ]);
  return true;
}

/** @param end - Called with false if a tested KEK does not work. */
export function addKeysRewrap(
  keys: Command,
  context: CliContext,
  end: (well: boolean) => void,
): void {
  addGroupTarget(keys.command("rewrap"))
    .summary("add, replace or remove a KEK")
    .description(
      "Changes which KEKs wrap the data keys; data is not rewritten. The node checks that the " +
        "new KEK opens each key before it removes an old copy. The last usable KEK cannot be " +
        "removed.",
    )
    .option(
      "--add <kek>",
      "KEK to add, by its spec or id; the node's configuration must contain it",
    )
    .option("--remove <id>", "KEK to remove, by its id in `keys status`")
    .option("--replace <id>", "KEK to replace, by its id in `keys status`")
    .option("--by <kek>", "with --replace: the new KEK, as for --add")
    .option("--ignore-backup", "remove the KEK even if the backup may still need it")
    .option("--yes", "confirm: wrapped keys will be destroyed")
    .option("--request-id <hex>", "retry a request whose response was lost")
    .addHelpText("after", examples)
    .action((options: Options) =>
      inGroups(context, options, async (context, options) => end(await run(context, options))),
    );
}
