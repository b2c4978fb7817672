// Goal: however edits of a shared configuration, commands and restarts are interleaved, no revoked
// login works again, and every other login of the configuration works once all nodes have read it.
// Method: random stories on three nodes. The configuration is never rolled back, but each machine
// gets its newest version at a time of its own, and can miss any number of versions.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { closeAll, inStep, leaderOf, TestCluster } from "../../cluster/testing/nodes.ts";
import type { TestNode } from "../../node/testing/harness.ts";
import { chooser } from "../../platform/testing/chooser.ts";
import { runSeed, sized } from "../../platform/testing/sized.ts";
import { parseFile } from "../../state/acl/file.ts";
import { accepted, type Configuration, configSet, fileOf, startWith } from "../testing/starts.ts";
import { loadUsers } from "./load.ts";

class Story {
  readonly steps: string[] = [];
  private readonly nodes: readonly TestNode[];
  private readonly random: () => number;
  private count = 0;
  private password = "first";
  /** The lines by user. Each has a new password or `nopass`, and a key pattern. */
  private readonly lines = new Map<string, { password: string; keys: string }>();
  /** What each machine has. */
  private readonly files: Configuration[] = [];
  /** The logins that have worked at some time, and those of them that have stopped working. */
  private readonly granted = new Set<string>();
  private readonly revoked = new Set<string>();
  private readonly logins = new Set(["first"]);
  /** The users that a command has changed. */
  private readonly touched = new Set<string>();

  constructor(nodes: readonly TestNode[], seed: number) {
    this.nodes = nodes;
    this.random = chooser(seed);
  }

  private get users() {
    return this.nodes[0].node.engine.users;
  }

  private pick<T>(all: readonly T[]): T {
    return all[Math.floor(this.random() * all.length)];
  }

  private get newest() {
    const users = [...this.lines].map(([name, { password, keys }]) =>
      [name, "on", password === "" ? "nopass" : `>${password}`, keys].join(" "),
    );
    return { password: this.password, users };
  }

  private edit(): void {
    const fresh = `n${++this.count}`;
    const name = this.pick([...this.lines.keys()]);
    const line = this.lines.get(name);
    const kind = this.pick(["add", "requirepass", ...(line ? ["keys", "password", "remove"] : [])]);
    if (kind === "requirepass") this.password = fresh;
    if (kind === "add") this.lines.set(fresh, { password: this.pick([fresh, ""]), keys: "~a" });
    if (kind === "remove") this.lines.delete(name);
    if (line && kind === "keys") line.keys = `~${fresh}`;
    if (line && kind === "password") line.password = fresh;
    for (const login of this.wanted) this.logins.add(login);
    this.steps.push(`edit ${JSON.stringify(this.newest)}`);
  }

  private get wanted(): string[] {
    const ofLines = [...this.lines].map(([name, { password }]) => `${name} ${password || "any"}`);
    return [this.password, ...ofLines];
  }

  private async revoke(): Promise<void> {
    const { name } = this.pick(this.users.all);
    const rule = this.pick(["delete", "off", "resetpass"]);
    this.steps.push(name === "default" ? "CONFIG SET requirepass" : `${rule} ${name}`);
    this.touched.add(name);
    if (name === "default") await configSet(this.nodes[0], "requirepass", `c${++this.count}`);
    else await (rule === "delete" ? this.users.delete([name]) : this.users.set(name, [rule]));
  }

  /** ACL LOAD is a command, so it may grant anything that the file contains. */
  private async load(): Promise<void> {
    const { users, newest } = this;
    const text = fileOf(newest.users);
    this.steps.push("load at 0");
    this.files[0] = { ...this.files[0], users: newest.users };
    await loadUsers(users, parseFile("", text, users.options, users.host.sha256).users, text);
    for (const login of this.revoked) if (login.includes(" ")) this.revoked.delete(login);
    this.granted.clear();
  }

  private async restart(at: number, getsNewest: boolean): Promise<void> {
    if (getsNewest) this.files[at] = this.newest;
    this.steps.push(`restart ${at}${getsNewest ? " with the newest files" : ""}`);
    await startWith(this.nodes[at], this.files[at]);
  }

  private async check(): Promise<string[]> {
    await inStep(this.nodes);
    const working = [...this.logins].filter((login) => accepted(this.nodes[0], login) !== "");
    // With `nopass`, every password works, which is not what a line with that password grants.
    const isOpen = (login: string) => working.includes(login.replace(/ .*/, " any"));
    const own = working.filter((login) => !/ n/.test(login) || !isOpen(login));
    const revived = own.filter((login) => this.revoked.has(login));
    expect(revived, this.steps.join("\n")).toEqual([]);
    for (const login of this.granted) if (!working.includes(login)) this.revoked.add(login);
    for (const login of own) this.granted.add(login);
    return own;
  }

  private async restartAll(): Promise<void> {
    const first = this.pick([0, 1, 2]);
    for (const step of [0, 1, 2]) {
      await this.restart((first + step) % 3, true);
      await this.check();
    }
  }

  async tell(length: number): Promise<void> {
    for (const at of [0, 1, 2]) await this.restart(at, true);
    for (let step = 0; step < length; step++) {
      const kind = this.pick(["edit", "edit", "edit", "update", "update", "restart", "command"]);
      if (kind === "edit") this.edit();
      else if (kind === "command") await (this.random() < 0.3 ? this.load() : this.revoke());
      else await this.restart(this.pick([0, 1, 2]), kind === "update");
      await this.check();
    }
    await this.restartAll();
    const working = await this.check();
    const isUntouched = (login: string) =>
      !this.touched.has(login.includes(" ") ? login.split(" ")[0] : "default");
    const missing = this.wanted.filter((login) => isUntouched(login) && !working.includes(login));
    const extra = working.filter((login) => !this.wanted.includes(login));
    expect({ missing, extra }, this.steps.join("\n")).toEqual({ missing: [], extra: [] });
  }
}

const seeds = Array.from({ length: sized(20, 1000) }, (_, n) => runSeed() + n);

test.for(seeds)("group options: story %d revives nothing, and loses no edit", async (seed) => {
  const cluster = new TestCluster();
  const nodes: TestNode[] = [];
  onTestFinished(() => closeAll(nodes));
  for (const name of ["one", "two", "three"]) nodes.push(await cluster.open(name));
  expect(await leaderOf(nodes)).toBe(nodes[0]);
  await new Story(nodes, seed).tell(40);
});
