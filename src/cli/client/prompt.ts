/**
 * The interactive prompt. Commands contain data and passwords, so its history is only in memory.
 * @module
 */
import { createInterface } from "node:readline";
import { StrongroomError } from "../../base/errors.ts";
import type { Streams } from "../context.ts";
import type { Session } from "./session.ts";

const help = `Enter a Redis command, such as: SET greeting "hello world"
  Tab                completes the name of a command
  COMMAND DOCS name  describes a command
  AUTH [user] pass   logs in
  Ctrl-C             interrupts a command, or clears the line
  Ctrl-D or exit     quits
`;

/** Lines that the Up key must not bring back. */
const withPassword = /^\s*(auth|hello|migrate|acl\s+setuser|config\s+set)\s/i;

/** Reads a line without echoing it. @returns null after Ctrl-C or Ctrl-D. */
export async function askPassword({ input, error }: Streams): Promise<string | null> {
  const lines = createInterface({ input, terminal: true, historySize: 0 });
  error.write("Password: ");
  const { value } = await lines[Symbol.asyncIterator]().next();
  lines.close();
  error.write("\n");
  return value ?? null;
}

/** @param names - In lowercase. A subcommand follows its command after a space. */
function complete(names: readonly string[], line: string): [string[], string] {
  const typed = line.trimStart();
  const isUpperCase = typed !== typed.toLowerCase();
  const found = names
    .filter((name) => name.startsWith(typed.toLowerCase()) && !name.includes(" ", typed.length))
    .map((name) => `${typed}${(isUpperCase ? name.toUpperCase() : name).slice(typed.length)} `);
  return [found, typed];
}

/** Empty if the user may not list the commands. */
async function commandNames(session: Session): Promise<string[]> {
  const [reply] = await Array.fromAsync(session.run([Buffer.from("COMMAND"), Buffer.from("LIST")]));
  const names = Array.isArray(reply) ? reply.map((name) => String(name).toLowerCase()) : [];
  return names.flatMap((name) => (/^[!-~]+$/.test(name) ? name.replace("|", " ") : [])).sort();
}

/** @param runLine - Runs a command and prints its replies. */
export async function prompt(
  { input, output, error }: Streams,
  session: Session,
  runLine: (line: Buffer) => Promise<unknown>,
): Promise<void> {
  const names = await commandNames(session);
  const completer = (line: string) => complete(names, line);
  const lines = createInterface({ input, output, completer, historySize: 1000 });
  let state: "reading" | "running" | "interrupted" = "reading";
  let isOpen = true;
  // Lines that were pasted or typed ahead wait in the iterator. Ctrl-C discards them.
  let waiting = 0;
  let discarded = 0;
  const show = (): void => {
    state = "reading";
    lines.setPrompt(session.prompt);
    if (isOpen) lines.prompt(true);
  };
  lines.on("close", () => {
    isOpen = false;
  });
  lines.on("history", (history) => withPassword.test(history[0]) && history.shift());
  lines.on("line", () => waiting++);
  lines.on("SIGINT", () => {
    discarded = waiting;
    if (state !== "reading") {
      state = "interrupted";
      session.close();
    } else if (lines.line === "") lines.close();
    else for (const name of ["e", "u"]) lines.write(null, { ctrl: true, name });
  });
  show();
  for await (const line of lines) {
    waiting--;
    if (discarded > 0) {
      if (--discarded > 0) continue;
      error.write("(the remaining lines were not sent)\n");
      show();
      continue;
    }
    if (/^\s*(exit|quit)\s*$/i.test(line)) return lines.close();
    state = "running";
    if (/^\s*(help|\?)(\s|$)/i.test(line)) output.write(help);
    else
      await runLine(Buffer.from(line)).catch((failure) => {
        if (!(failure instanceof StrongroomError)) throw failure;
        error.write(`${state === "interrupted" ? "(stopped waiting)" : failure.explain()}\n`);
      });
    show();
  }
  output.write("\n");
}
