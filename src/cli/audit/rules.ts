/**
 * `audit add`, `audit remove` and `audit rules` choose the keys whose accesses are recorded.
 * @module
 */
import { type Command, Option } from "commander";
import type { AuditClient } from "../../servers/admin/audit/client.ts";
import { print } from "../admin/print.ts";
import { addTarget, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { renderTable } from "../table.ts";
import { auditClientOf, printable } from "./client.ts";

interface Rule {
  readonly keys: string;
  readonly users: string;
  readonly records: "reads and writes" | "reads" | "writes";
  /** The groups that lack it. */
  readonly missingIn: readonly number[];
}

async function rulesOf(client: AuditClient): Promise<Rule[]> {
  const { patterns, groups } = await client.listAuditRules({});
  const rules = patterns.map(({ group, keys, users, reads, writes }) => ({
    group,
    keys: Buffer.from(keys).toString(),
    users: Buffer.from(users).toString(),
    records: reads && writes ? "reads and writes" : reads ? "reads" : "writes",
  })) satisfies Omit<Rule, "missingIn">[];
  const byRule = Map.groupBy(rules, ({ keys, users, records }) => `${keys} ${users} ${records}`);
  return [...byRule.values()].map((same) => {
    const [{ keys, users, records }] = same;
    const missingIn = groups.filter((group) => !same.some((one) => one.group === group));
    return { keys, users, records, missingIn };
  });
}

function render(rules: readonly Rule[]): string[] {
  if (rules.length === 0)
    return ["No access to data is recorded. Choose keys with `strongroom audit add 'PREFIX*'`."];
  const rows = rules.map(({ keys, users, records, missingIn }) => [
    printable(keys),
    printable(users),
    records,
    missingIn.length === 0 ? "" : `MISSING in group ${missingIn.join(", ")}; add it again`,
  ]);
  return renderTable([["keys", "users", "records"], ...rows]);
}

const isOneKey = (pattern: string): boolean => !/[*?[]/.test(pattern.replace(/\\./gs, ""));

function oneKeyNote(pattern: string): string {
  const name = printable(pattern);
  return `'${name}' selects one key with exactly this name. For a prefix, add '${name}*'.`;
}

async function change(context: CliContext, keys: string[], options: Options, isAdded: boolean) {
  const { users, only, ...place } = options;
  const client = await auditClientOf(context, place);
  const { changed, hasUsers } = await client.changeAuditRule({
    users: Buffer.from(String(users)),
    keys: keys.map((pattern) => Buffer.from(pattern)),
    reads: isAdded && only !== "writes",
    writes: isAdded && only !== "reads",
  });
  const rules = await rulesOf(client);
  const unchanged = isAdded ? "The rule already existed." : "No rule had these keys and users.";
  const singleKeys = isAdded ? keys.filter(isOneKey) : [];
  print(context, options, { changed, rules, singleKeys }, () => [
    ...(changed ? [] : [unchanged]),
    ...render(rules),
    ...singleKeys.map(oneKeyNote),
    ...(isAdded && !hasUsers
      ? ["No ACL user matches --users at present. It takes one pattern."]
      : []),
  ]);
}

function addChange(audit: Command, name: string): Command {
  return addTarget(audit.command(name))
    .argument("<pattern...>", "glob-style patterns of keys; quote them for the shell")
    .option("--users <pattern>", "a glob-style pattern of ACL users", "*");
}

export function addRules(audit: Command, context: CliContext): void {
  addChange(audit, "add")
    .summary("record who accesses these keys")
    .description(
      "Adds key patterns to the audit rules of all groups. From then on, every node records " +
        "access to these keys. Give the nodes --audit-keep too, because by default a log keeps " +
        "at most a tenth of its volume.",
    )
    .addOption(new Option("--only <kind>", "record only this kind").choices(["reads", "writes"]))
    .addHelpText("after", "\nExample:\n  $ strongroom audit add 'customer:*' --users 'support-*'")
    .action((keys: string[], options: Options) => change(context, keys, options, true));
  addChange(audit, "remove")
    .summary("stop recording access to these keys")
    .description("Removes key patterns from the audit rules of all groups. The log is kept.")
    .addHelpText("after", "\nExample:\n  $ strongroom audit remove 'customer:*'")
    .action((keys: string[], options: Options) => change(context, keys, options, false));
  addTarget(audit.command("rules"))
    .alias("list")
    .summary("list the keys whose accesses are recorded")
    .description("Lists the audit rules, and the groups that lack one of them.")
    .addHelpText("after", "\nExample:\n  $ strongroom audit rules")
    .action(async (options: Options) => {
      const rules = await rulesOf(await auditClientOf(context, options));
      print(context, options, { rules }, () => render(rules));
    });
}
