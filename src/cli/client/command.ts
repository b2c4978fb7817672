/**
 * The arguments of `strongroom cli`, a small Redis client.
 * @module
 */
import { type Command, Option } from "commander";
import { assert } from "../../base/assert.ts";
import { addPlaces, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { clientOptions } from "../import/endpoint.ts";

const examples = `
Examples:
  $ strongroom cli
  $ strongroom cli SET greeting "hello world"
  $ strongroom cli --scan --pattern 'session:*'
  $ strongroom cli rediss://db.example.org:6380 --tls-ca ca.pem --user app GET greeting`;

export function addClient(program: Command, context: CliContext, fail: () => void): void {
  addPlaces(program.command("cli"))
    .summary("run Redis commands")
    .usage("[options] [url] [command...]")
    .description(
      "Runs one Redis command. Without one, it opens a prompt, or runs the lines of its input. " +
        "Connects to the node on this machine unless a URL is given. Asks for a password if one " +
        `is needed, or reads it from ${clientOptions.variable}. Writes no history file.`,
    )
    .argument("[command...]", "a Redis command and its arguments")
    .addOption(
      new Option("-u, --url <url>", "redis://HOST:PORT[/DB], or rediss://… for TLS").conflicts([
        "port",
        "dataDir",
      ]),
    )
    .addOption(new Option("-p, --port <port>", "port on 127.0.0.1").conflicts("dataDir"))
    .option("-n, --db <number>", "database to select")
    .option("--user <name>", "ACL user")
    .option("--tls-ca <path>", "CA of the server's certificate")
    .option("--tls-cert <path>", "client certificate")
    .option("--tls-key <path>", "with --tls-cert: its private key")
    .option("--raw", "print the bytes of the replies (default unless the output is a terminal)")
    .option("--no-raw", "print replies with their types and quotes")
    .option("-x", "read the last argument from the standard input")
    .option("--eval <file>", "run this Lua script; the arguments are: KEY... , ARG...")
    .option("--scan", "list the keys with SCAN")
    .option("--pattern <glob>", "with --scan: only the keys that match")
    .option("--count <n>", "with --scan: the COUNT of each call (default 1000)")
    .option("-i <seconds>", "with --scan: the pause between two calls")
    .option("--pipe", "send the standard input without waiting for replies, for bulk loading")
    .option("--pipe-timeout <seconds>", "how long to wait for a reply at the end (default 30)")
    .addHelpText("after", examples)
    .action(async (command: string[], options: Options) => {
      assert(context.streams !== undefined, "the client needs the standard streams");
      const { runClient } = await import("./run.ts");
      if (!(await runClient(context, context.streams(), options, command))) fail();
    });
}

/** A short option counts only if a value follows it. In `redis-cli`, `-h` names the host. */
function optionAmong({ options }: Command, words: readonly string[]): string | undefined {
  return (
    words
      .map((word) => word.split("=", 1)[0])
      .find((name) => options.some(({ long }) => long === name)) ??
    words.slice(0, -1).find((word) => word === "-h" || options.some(({ short }) => short === word))
  );
}

/**
 * Puts `--` before the Redis command, whose arguments may look like options, and `--url` before a
 * URL. Other command lines are returned unchanged. Hazard: an option after the command would be
 * sent as data, possibly to the wrong server, so it is refused.
 */
export function separateRedisCommand(program: Command, argv: readonly string[]): string[] {
  const words = [...argv];
  if (words[0] !== "cli") return words;
  const cli = program.commands.find((command) => command.name() === "cli") as Command;
  // Node.js has replaced the invalid bytes, so the command would use another key or value.
  if (words.some((word) => word.includes("\ufffd")))
    cli.error('error: an argument is not UTF-8; send the command as input, with bytes as "\\xff"');
  for (let at = 1; at < words.length && words[at] !== "--"; at++) {
    const word = words[at];
    if (word === "-h" && at + 1 < words.length)
      cli.error("error: give the host as a URL, such as redis://HOST:6380");
    if (/^\w+:\/\//.test(word)) words[at] = `--url=${word}`;
    else if (cli.options.some((one) => one.required && [one.short, one.long].includes(word))) at++;
    else if (!word.startsWith("-")) {
      const late = optionAmong(cli, words.slice(at));
      if (late === undefined) return words.toSpliced(at, 0, "--");
      cli.error(`error: put ${late} before the Redis command; if it is data, put -- there instead`);
    }
  }
  return words;
}
