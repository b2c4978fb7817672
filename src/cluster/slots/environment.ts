/**
 * The group state that affects how keys behave but does not migrate with them: users, functions and
 * settings. Hazard: in a group where these differ, clients would lose or gain access, so a
 * migration compares this state first.
 * @module
 */
import { call } from "../../replica/api/call.ts";
import type { Replica } from "../../replica/replica.ts";
import { parameterRows } from "../../state/acl/directory.ts";
import { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { commandNamed, withoutContainer } from "../../state/commands/table.ts";

export const usersPart = "ACL users";
const parts = [usersPart, "functions", "settings"] as const;

/** The source code of each library. */
async function libraries({ engine }: Replica): Promise<string[]> {
  const args = Args.of("list", "withcode");
  const spec = withoutContainer(commandNamed("function") as CommandSpec, args);
  const found = await call(engine, spec, 0, args);
  if (found instanceof Error) throw found;
  return (found as Buffer[][]).map((fields) => (fields.at(-1) as Buffer).toString("latin1"));
}

/** A digest of each part. @throws NODE_NOT_LEADER. */
export async function environmentOf(replica: Replica): Promise<string[]> {
  const { engine, databases, node } = replica;
  const functions = await libraries(replica);
  const rows = [...databases.users.all];
  const users = [...engine.users.storedRules];
  const limits = engine.sharedSettings.names.map((name) => engine.sharedSettings.get(name));
  const settings = [limits, ...rows.filter(([name]) => name.startsWith(parameterRows))];
  return [users, functions, settings].map((items) => {
    const text = JSON.stringify(items.map(String).sort());
    return node.primitives.sha256(Buffer.from(text)).toString("hex");
  });
}

/** The names of the parts in which two results of `environmentOf` differ. */
export function differences(one: readonly string[], other: readonly string[]): string[] {
  return parts.filter((_, n) => one[n] !== other[n]);
}
