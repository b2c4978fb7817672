// Goal: the commands of the README and the tutorials work as printed, in a new clone with an empty
// home directory.
// Method: runs each `$` line of the `console` blocks in one shell, and expects the lines after it
// in its output, where … stands for any text. `^C` stops the server. Only the ports are replaced.
// @module-tag redis
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePort, root, temporaryFolder } from "../support/server.ts";
import { copyTree } from "../support/tree.ts";

interface Step {
  readonly command: string;
  readonly expected: readonly RegExp[];
}

function stepsOf(page: string): Step[] {
  const blocks = [...page.matchAll(/^```console\n(.*?)^```/gms)].map(([, block]) => block);
  const sections = blocks
    .join("")
    .replaceAll("\\\n", "")
    .split(/^\$ |^(?=\^C)/m);
  return sections.filter(Boolean).map((section) => {
    const [command, ...lines] = section.trimEnd().split("\n");
    const patterns = lines.map((line) => line.split("…").map(RegExp.escape).join(".*"));
    return { command, expected: patterns.map((pattern) => new RegExp(`^${pattern}`, "m")) };
  });
}

/** A shell in its own process group, so that `interrupt` acts like Ctrl-C in a terminal. */
class Terminal {
  output = "";
  private readonly shell;

  constructor(cwd: string, env: NodeJS.ProcessEnv) {
    this.shell = spawn("bash", { cwd, env, detached: true });
    this.shell.stdout.on("data", (text) => (this.output += text));
    // redis-cli formats its replies like this when it writes to a terminal.
    this.shell.stdin.write('exec 2>&1; redis-cli() { command redis-cli --no-raw "$@"; }\n');
    onTestFinished(() => this.interrupt());
  }

  /** Waits for the command to end, or for a server until it has printed what is expected. */
  async run({ command, expected }: Step, isServer: boolean): Promise<void> {
    this.output = "";
    this.shell.stdin.write(`{ ${command}\n} </dev/null; echo "exit status $?"\n`);
    const isReady = (): boolean => isServer && expected.every((line) => line.test(this.output));
    const isDone = (): boolean => isReady() || /exit status \d+\n/.test(this.output);
    await expect.poll(isDone, { timeout: 240_000, message: command }).toBe(true);
    if (!isServer) expect(this.output, command).toContain("exit status 0");
    for (const line of expected) expect(this.output, command).toMatch(line);
  }

  async interrupt(): Promise<void> {
    if (this.shell.stdin.writableEnded) return;
    this.shell.stdin.end();
    process.kill(-(this.shell.pid as number), "SIGINT");
    await once(this.shell, "close");
  }
}

function newClone(): { clone: string; home: string } {
  const clone = temporaryFolder();
  const home = temporaryFolder();
  copyTree(clone, "run");
  for (const built of ["native/build", ".bundle"])
    if (existsSync(join(root, built)))
      cpSync(join(root, built), join(clone, built), { recursive: true });
  if (existsSync(join(root, ".etcd"))) symlinkSync(join(root, ".etcd"), join(clone, ".etcd"));
  return { clone, home };
}

const read = (path: string): string => readFileSync(join(root, path), "utf8");

async function follow(markdown: string): Promise<void> {
  const { clone, home } = newClone();
  const port = await freePort();
  const page = markdown
    .replace(/\b(?:6380|700(\d))\b/g, (_, node = "0") => String(port + Number(node)))
    .replaceAll("strongroom -- cli ", "$&--no-raw ")
    .replace("$ npm run cluster", `$& -- --port ${port}`);
  const isCluster = markdown.includes("7000");
  const env = {
    PATH: process.env.PATH,
    HOME: home,
    ...(!isCluster && { STRONGROOM_PORT: `${port}` }),
  };
  const client = new Terminal(clone, env);
  let server: Terminal | undefined;
  const steps = stepsOf(page);
  expect(steps.length).toBeGreaterThan(3);
  for (const step of steps)
    if (step.command === "^C") await server?.interrupt();
    else if (/^npm (start|run cluster)/.test(step.command)) {
      server = new Terminal(clone, env);
      await server.run(step, true);
    } else await client.run(step, false);
}

test("README: its commands work, and the first tutorial can continue with the same node", () => {
  const start = "```console\n$ npm start\nStrongroom … is ready\n```\n";
  const [storing] = /^## Store a secret.*?^## /ms.exec(read("docs/tutorials/first-node.md"))!;
  return follow(start + read("README.md") + storing);
});

test("tutorials: those for one node work in sequence, in one clone", { timeout: 900_000 }, () => {
  const pages = ["first-node", "backup", "keys", "audit"].map((name) =>
    read(`docs/tutorials/${name}.md`),
  );
  return follow(pages.join("```console\n^C\n```\n"));
});

test.each(["cluster", "encrypt-a-cluster"])(
  "tutorials: the commands of %s work",
  // They start dozens of processes in sequence. Each step has a time limit of its own.
  { tags: "etcd", timeout: 900_000 },
  (name) => follow(read(`docs/tutorials/${name}.md`)),
);
