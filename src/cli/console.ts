/**
 * `console` prints the web console's URL with a single-use token, and opens it. Any local user can
 * read a process's arguments, so the browser is given the path of a private file that redirects to
 * the URL, not the URL itself.
 * @module
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import type { Command } from "commander";
import { whereStateUsable } from "../node/state-directory.ts";
import { print } from "./admin/print.ts";
import { addTarget, type Options, targetOf } from "./admin/target.ts";
import type { CliContext } from "./context.ts";
import { settingsOf } from "./settings/read.ts";

/** The program that opens a file in the browser, or null if there is no desktop. */
function opener({ BROWSER, DISPLAY, WAYLAND_DISPLAY }: CliContext["environment"]): string | null {
  if (BROWSER) return BROWSER;
  if (process.platform === "darwin") return "open";
  return DISPLAY || WAYLAND_DISPLAY ? "xdg-open" : null;
}

async function openBrowser(context: CliContext, options: Options, url: string): Promise<void> {
  const program = opener(context.environment);
  if (program === null) return;
  const folder = settingsOf(context, { ...options })["state-dir"];
  const path = resolve(folder, "console.html");
  const page = `<!doctype html><meta http-equiv="refresh" content="0;url=${url}">\n`;
  whereStateUsable(folder, () => {
    context.disk.makeDirectory(folder);
    context.disk.replaceFile(path, Buffer.from(page));
  });
  const browser = spawn(program, [path], { stdio: "ignore", detached: true });
  browser.unref();
  await once(browser, "spawn").catch(() =>
    context.err(`${program} did not start; open the address yourself`),
  );
}

export function addConsole(program: Command, context: CliContext): void {
  addTarget(program.command("console"))
    .summary("open the web console")
    .description(
      "Prints the address of the node's web console, and opens it in the browser. The address " +
        "can be used once, and logs you in as an operator. To see keys and values, also log in " +
        "as an ACL user.",
    )
    .option("--user <name>", "also log in as this ACL user, which must not need a password")
    .option("--no-open", "only print the address")
    .addHelpText("after", "\nExample:\n  $ strongroom console --data-dir rooms --no-open")
    .action(async (options: Options) => {
      const target = targetOf(context, options);
      const { createLoginToken } = await import("../servers/admin/client.ts");
      const { token, validMs, publicUrl } = await createLoginToken(target);
      // An explicit --url is the address that the caller can reach.
      const isPublic = publicUrl !== "" && options.url === undefined;
      const user = typeof options.user === "string" ? { user: options.user } : {};
      const fragment = new URLSearchParams({ token, ...user });
      const url = `${isPublic ? publicUrl : `${target.url}/`}#${fragment}`;
      print(context, options, { url, validMs }, () => [url]);
      if (options.json !== true)
        context.err(`This address can be used once, within ${validMs / 60_000} minutes.`);
      if (options.open === true) await openBrowser(context, options, url);
    });
}
