/**
 * For tests: starts of real nodes with startup options, and the commands that compete with them.
 * @module
 */
import type { TestNode } from "../../node/testing/harness.ts";
import { nodePrimitives } from "../../platform/crypto/node.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { defaultOf } from "../../servers/redis/config/group.ts";
import { startingNode } from "../../servers/redis/config/starting-node.ts";
import { type StartupHooks, StartupSettings } from "../startup/startup.ts";

export const digestOf = (text: string): string =>
  nodePrimitives.sha256(Buffer.from(text, "latin1")).toString("hex");

export interface Configuration {
  readonly password?: string;
  readonly passwordYields?: boolean;
  /** The lines of an ACL file, without the word `user`. */
  readonly users?: readonly string[];
  readonly parameters?: Readonly<Record<string, string>>;
  readonly prefer?: "stored" | "startup";
  readonly isJoining?: boolean;
}

export function fileOf(lines: readonly string[]): string {
  return lines.map((line) => (line.startsWith("#") ? `${line}\n` : `user ${line}\n`)).join("");
}

/** Does what `serve` does with its options once the node is open. */
export async function startWith(
  { node }: TestNode,
  {
    password,
    passwordYields = false,
    users,
    parameters = {},
    prefer,
    isJoining = false,
  }: Configuration,
  hooks: Partial<StartupHooks> = {},
): Promise<StartupSettings> {
  const { engine } = node;
  engine.users.history.nodeId = node.status().nodeId;
  await engine.userBarrier.pass("brief");
  const options = {
    password: password && digestOf(password),
    passwordYields,
    file: users && ({ setting: "aclfile", text: fileOf(users) } as const),
    parameters: new Map(Object.entries(parameters)),
    prefer,
  };
  const all = { scheduler: systemScheduler, failing() {}, ...hooks };
  const startup = new StartupSettings(startingNode(node, isJoining), options, all);
  await startup.apply();
  return startup;
}

/** The logins that work, separated by commas. A login is a password, or a name and a password. */
export function accepted({ node }: TestNode, ...logins: string[]): string {
  const works = (login: string): boolean => {
    const [password, name = "default"] = login.split(" ").reverse();
    return node.engine.users.login(name, Buffer.from(password)) !== null;
  };
  return logins.filter(works).join();
}

/** The value that the node's server would use. */
export function parameterOf({ node }: TestNode, name: string): string {
  const { users, known } = node.engine;
  if (/listpack|^databases$/.test(name)) return String(known?.sharedSettings.get(name));
  return users.parameters.get(name) ?? defaultOf(node, name);
}

export function configSet({ node }: TestNode, name: string, value: string): Promise<void> {
  const { users } = node.engine;
  if (name === "requirepass") return users.configure(new Map(), value);
  return users.configure(new Map([[name, value]]));
}
