/**
 * `keys rewrite` re-encrypts the data under an old key online, at a chosen rate. The node resumes
 * the rewrite after a restart. `--wait` only shows the progress; Ctrl-C does not stop the rewrite.
 * @module
 */
import type { Command } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import type { RewriteInfo } from "../../replica/api/key-api.ts";
import type { AdminClient, RewriteDone } from "../../servers/admin/client.ts";
import { keyIdOf, rateOf } from "../admin/arguments.ts";
import { change } from "../admin/call.ts";
import { addGroupTarget, inNamedGroups } from "../admin/groups.ts";
import { retryOutages } from "../admin/outage.ts";
import { print } from "../admin/print.ts";
import { Progress } from "../admin/progress.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { partDone, progressNote, rewriteLine } from "./rewrite-view.ts";

const verbs = ["pause", "resume", "cancel"] as const;
type Verb = (typeof verbs)[number] | "throttle" | "start";

const examples = `
Examples:
  $ strongroom keys rewrite 1 --wait --data-dir rooms
  $ strongroom keys rewrite 1 --throttle 20mb --data-dir rooms
  $ strongroom keys rewrite 1 --pause --data-dir rooms
  $ strongroom keys rewrite 0 --wait --data-dir rooms     # 0: plaintext data`;

/** `--throttle` changes the speed of a running rewrite, or starts one. */
function verbOf(options: Options, running: boolean): Verb {
  const given = verbs.filter((name) => options[name] === true);
  if (given.length > 1 || (given.length === 1 && options.throttle !== undefined))
    throw new StrongroomError(
      "CONFIG_INVALID",
      "use only one of --pause, --resume, --cancel and --throttle",
    );
  return given[0] ?? (running && options.throttle !== undefined ? "throttle" : "start");
}

async function runningNow(client: AdminClient, keyId: number): Promise<boolean> {
  const { keyring } = await client.status();
  const found = keyring.rewrites.find((one) => one.keyId === keyId);
  return found?.state === "running" || found?.state === "paused";
}

function perform(
  client: AdminClient,
  verb: Verb,
  id: string,
  keyId: number,
  rate?: number,
): Promise<RewriteDone> {
  switch (verb) {
    case "pause":
      return client.pauseRewrite({ keyId, requestId: id });
    case "resume":
      return client.resumeRewrite({ keyId, requestId: id });
    case "cancel":
      return client.cancelRewrite({ keyId, requestId: id });
    case "throttle":
      return client.throttleRewrite({ keyId, bytesPerSecond: rate ?? 0, requestId: id });
    case "start":
      return client.startRewrite({ keyId, bytesPerSecond: rate, requestId: id });
  }
}

async function watch(context: CliContext, options: Options, keyId: number): Promise<RewriteInfo> {
  const progress = new Progress(context);
  return retryOutages(context, async (progressed) => {
    const client = await clientOf(context, options);
    let last: RewriteInfo | undefined;
    try {
      for await (const { rewrite: info } of client.watchRewrite({ keyId })) {
        progressed();
        last = info;
        progress.show(partDone(info), progressNote(info));
        // A corrupted segment pauses a rewrite, and waiting will not resume it.
        if (info.state === "paused") break;
      }
    } finally {
      progress.end();
    }
    // A node that is stopping ends the stream early.
    if (last === undefined || last.state === "running")
      throw new StrongroomError("ADMIN_STREAM_BROKEN", "rewrite");
    return last;
  });
}

async function run(context: CliContext, given: string, options: Options): Promise<boolean> {
  const keyId = keyIdOf(given, 0);
  const rate = typeof options.throttle === "string" ? rateOf(options.throttle) : undefined;
  const client = await clientOf(context, options);
  const asked = await change(context, options, async (requestId) => {
    const verb = verbOf(options, rate !== undefined && (await runningNow(client, keyId)));
    return perform(client, verb, requestId, keyId, rate);
  });
  const waited = options.wait === true ? await watch(context, options, keyId) : asked.rewrite;
  print(context, options, waited, (view) => [rewriteLine(view)]);
  return options.wait !== true || waited.state === "done";
}

/** @param end - Called with false if `--wait` was used and the rewrite did not complete. */
export function addKeysRewrite(
  keys: Command,
  context: CliContext,
  end: (well: boolean) => void,
): void {
  addGroupTarget(keys.command("rewrite"))
    .summary("re-encrypt the data under an old key")
    .description(
      "Re-encrypts all data under an old key with the active key, without interrupting service. " +
        "The node resumes after a restart. Repeat the command to resume or to change the rate.",
    )
    .argument("<id>", "id of the old key, or 0 for unencrypted data")
    .option("--throttle <bytes>", "maximum bytes per second, such as 50mb; 0 means no limit")
    .option("--wait", "show the progress until the rewrite is complete")
    .option("--pause", "pause the rewrite")
    .option("--resume", "resume a paused rewrite")
    .option("--cancel", "cancel the rewrite; data that was already re-encrypted is not affected")
    .option("--request-id <hex>", "retry a request whose response was lost")
    .addHelpText("after", examples)
    .action((id: string, options: Options) =>
      inNamedGroups(context, options, async (context, options) =>
        end(await run(context, id, options)),
      ),
    );
}
