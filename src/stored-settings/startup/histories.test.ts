// Goal: every short history has the five properties in
// docs/design/administration.md#stored-settings.
// Method: a breadth-first search over the steps below, one setting at a time, so a failure shows
// the shortest history. A start includes the edit before it, because a node cannot see when an edit
// was made. The values are explained in `testing/subjects.ts`.
//
//   3xa  three nodes begin with a in their files   =a   a command sets a
//   0:a  node 0 starts with a in its file          La   ACL LOAD of a file with a
//   2+a  node 2 joins with a                       w0   ACL SAVE or CONFIG REWRITE on node 0
//   |    the time to which R goes back             R?a  restore, and start with a
//   P?a  promote a standby, and start with a       Rsa, Rua  `prefer-settings` stored, startup
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { sized } from "../../platform/testing/sized.ts";
import { type Deployment, Operator } from "../testing/deployment.ts";
import { type Knowledge, noKnowledge, Oracle } from "../testing/oracle.ts";
import { limit, none, password, type Subject, user } from "../testing/subjects.ts";

interface State {
  readonly deployment: Deployment;
  readonly known: Knowledge;
  /** The time to which a restore goes back. */
  readonly mark: Deployment | null;
}

type Step = readonly [name: string, take: () => Promise<State | null>];

const preferences = { "?": undefined, s: "stored", u: "startup" };

class Search {
  /** The shortest history that breaks each property. */
  readonly failures = new Map<string, string>();
  private readonly subject: Subject;
  private readonly size: number;
  private readonly operator: Operator;
  private readonly oracle: Oracle;
  private history = "";

  constructor(subject: Subject, size: number) {
    this.subject = subject;
    this.size = size;
    this.operator = new Operator(subject, size === 1);
    this.oracle = new Oracle(subject.kind, (property) => this.fail(property));
  }

  private fail(property: string): null {
    this.failures.getOrInsert(property, this.history);
    return null;
  }

  private async start(state: State, node: number, file: string, joins = false) {
    const { deployment, known } = state;
    const isJoining = joins || deployment.members[node]?.isJoining === true;
    // A node with a password must not join an open group, which is not this rule's decision.
    if (isJoining && this.subject === password && deployment.value === none && file !== none)
      return null;
    const start = await this.operator.start(deployment, node, file, { joins });
    if (start === null) return this.fail("5: a start was refused");
    const { after, log } = start;
    const facts = { node, file, isJoining, log, before: deployment.value, after: after.value };
    return { ...state, deployment: after, known: this.oracle.start(known, facts) };
  }

  private async command(state: State, how: "command" | "load", value: string): Promise<State> {
    const deployment = await this.operator[how](state.deployment, value);
    const effect = { before: state.deployment.value, after: deployment.value };
    return { ...state, deployment, known: this.oracle[how](state.known, effect, value) };
  }

  private async write(state: State, node: number): Promise<State> {
    const deployment = await this.operator.write(state.deployment, node);
    const [former, file] = [state.deployment, deployment].map(({ members }) =>
      this.subject.valueIn(members[node].files),
    );
    const effect = { before: state.deployment.value, after: deployment.value };
    // CONFIG REWRITE adds neither the first `user` line, nor a group's password.
    const isOmitted = former === none && file === none;
    const known = isOmitted ? state.known : this.oracle.write(state.known, effect, node, file);
    return { ...state, deployment, known };
  }

  private async restore(state: State, then: Deployment, file: string, prefer: string | undefined) {
    const copy = await this.operator.restore(then, state.deployment);
    const start = await this.operator.start(copy, 0, file, { prefer });
    if (start === null) return prefer === undefined ? null : this.fail("5: a start was refused");
    const { after, log } = start;
    const facts = { node: 0, file, isJoining: false, log, before: copy.value, after: after.value };
    const known = this.oracle.restore(state.known, state.deployment.value, facts);
    return { deployment: after, known, mark: null };
  }

  private *stepsAfter(state: State, values: readonly string[]): Generator<Step> {
    const { members } = state.deployment;
    for (const node of members.keys()) {
      const written = this.subject.valueIn(members[node].files);
      for (const file of new Set([...values, written]))
        yield [`${node}:${file}`, () => this.start(state, node, file)];
      yield [`w${node}`, () => this.write(state, node)];
    }
    for (const value of values) {
      yield [`=${value}`, () => this.command(state, "command", value)];
      if (members[0].files.acl !== undefined)
        yield [`L${value}`, () => this.command(state, "load", value)];
      if (members.length < this.size)
        yield [`${members.length}+${value}`, () => this.start(state, members.length, value, true)];
    }
    // No history continues from the password that has never been used.
    if (this.subject === password) yield ["0:z", () => this.start(state, 0, "z").then(() => null)];
  }

  private *restoresAfter(state: State, values: readonly string[]): Generator<Step> {
    const { deployment, mark } = state;
    if (mark === null) yield ["|", async () => ({ ...state, mark: deployment })];
    for (const value of values)
      for (const [sign, prefer] of Object.entries(preferences)) {
        yield [`P${sign}${value}`, () => this.restore(state, deployment, value, prefer)];
        if (mark !== null)
          yield [`R${sign}${value}`, () => this.restore(state, mark, value, prefer)];
      }
  }

  /** Omits the steps that mirror others, because they use c before b, or node 2 before node 1. */
  private distinctSteps(history: string, state: State, hasRestores: boolean): Step[] {
    const values = this.subject.values.filter((value) => value !== "c" || history.includes("b"));
    const isMirror = ([name]: Step): boolean =>
      /^(2:|w2)/.test(name) && history.startsWith("3x") && !/ (1[:+]|w1)/.test(history);
    const restores = hasRestores ? this.restoresAfter(state, values) : [];
    return [...this.stepsAfter(state, values), ...restores].filter((step) => !isMirror(step));
  }

  private async beginnings(): Promise<Map<string, State>> {
    const found = new Map<string, State>();
    for (const count of new Set([this.size, Math.max(1, this.size - 1)]))
      for (const file of this.subject.values.filter((value) => !/^[bc]/.test(value))) {
        let state: State = { deployment: this.operator.empty, known: noKnowledge, mark: null };
        this.history = `${count}x${file}`;
        for (let node = 0; node < count; node++)
          state = (await this.start(state, node, file)) ?? state;
        found.set(this.history, state);
      }
    return found;
  }

  /** @returns the number of distinct states. */
  async run(depth: number, hasRestores: boolean): Promise<number> {
    const seen = new Set<string>();
    let level = await this.beginnings();
    for (let length = 0; length < depth; length++) {
      const next = new Map<string, State>();
      for (const [history, state] of level)
        for (const [name, take] of this.distinctSteps(history, state, hasRestores)) {
          this.history = `${history} ${name}`;
          const after = await take();
          if (after === null) continue;
          const key = `${after.deployment.id} ${after.mark?.id} ${JSON.stringify(after.known)}`;
          if (!seen.has(key)) next.set(this.history, after);
          seen.add(key);
        }
      level = next;
    }
    return seen.size;
  }
}

const maxmemory = limit("maxmemory", ["0", "2000", "1000"]);
const policy = limit("maxmemory-policy", ["noeviction", "volatile-lru", "allkeys-lru"]);
const protection = limit("protected-mode", ["yes", "no"]);

const plainUser = { ...user("acl"), values: [none, "a", "b"] };

// The last two numbers are the lengths of the histories with and without restores.
test.for([
  ["requirepass", 1, password, sized(3, 5), sized(4, 6)],
  ["requirepass", 3, password, sized(2, 3), sized(3, 4)],
  ["maxmemory", 1, maxmemory, sized(4, 6), sized(5, 6)],
  ["maxmemory", 3, maxmemory, sized(2, 3), sized(3, 5)],
  ["maxmemory-policy", 1, policy, sized(3, 6), sized(4, 6)],
  ["protected-mode", 1, protection, sized(4, 6), sized(5, 6)],
  ["a line of an ACL file", 1, user("acl"), sized(2, 3), sized(3, 4)],
  ["a line of an ACL file", 3, user("acl"), sized(1, 2), sized(2, 3)],
  ["the password in a line", 3, plainUser, sized(2, 3), sized(2, 3)],
  ["a user directive", 1, user("config"), sized(2, 3), sized(3, 4)],
  ["a user directive", 3, user("config"), sized(1, 2), sized(2, 3)],
] as const)(
  "histories: %s on %d node(s) keeps all properties",
  { timeout: sized(600_000, 3_600_000) },
  async ([, size, subject, withRestores, withoutRestores]) => {
    const search = new Search(subject, size);
    const counts = [await search.run(withoutRestores, false), await search.run(withRestores, true)];
    expect(Object.fromEntries(search.failures)).toEqual({});
    expect(Math.min(...counts)).toBeGreaterThan(10);
  },
);
