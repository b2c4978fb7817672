// Goal: no command drops a value, or falls back to the local node after a mistake.
// Method: the real commands and their parser, with actions that only record their options.
import type { EventEmitter } from "node:events";
import type { Command } from "commander";
import { expect, test } from "vitest";
import { SettingFlag } from "./flags.ts";
import { build } from "./program.ts";

const ownKek = "STRONGROOM_TLS_KEK";

const treeOf = (command: Command): Command[] => [command, ...command.commands.flatMap(treeOf)];

function programIn(environment: object, first = ""): Command {
  const context = { environment, home: "/ada", out() {}, err() {} };
  return build({ context, version: "1" } as never, () => {}, first);
}

function parsed(line: string, environment = {}): Record<string, unknown> {
  const words = line.split(" ").map((word) => (word === "''" ? "" : word));
  const program = programIn(environment, words[0]);
  let options = {};
  for (const command of treeOf(program).slice(1))
    command.action(() => {
      options = command.optsWithGlobals();
    });
  program.parse(words, { from: "user" });
  return options;
}

test("input: every flag with one value refuses a second one, and an empty one", () => {
  const flags = treeOf(programIn({})).flatMap((command) =>
    command.options
      .filter((option) => option.required && !(option instanceof SettingFlag))
      .map((option) => ({ command, option })),
  );
  expect(flags.length).toBeGreaterThan(300);
  for (const { command, option } of flags) {
    const give = (value: string) => () =>
      (command as unknown as EventEmitter).emit(`option:${option.name()}`, value);
    if (option.long !== "--prefix") expect(give(""), option.flags).toThrow();
    if (option.parseArg !== undefined || option.variadic) continue;
    give("a")();
    expect(give("b"), option.flags).toThrow("given twice");
  }
});

test.for([
  ["erase --prefix a: --url '' --token-file t", "--url: must not be empty"],
  ["erase --prefix a: --token-file t", "--url: is missing"],
  ["erase --prefix ''", "--prefix: must not be empty"],
  ["erase --prefix --wait", "followed by --wait"],
  ["cluster failover ''", "<node>: must not be empty"],
  ['keygen --out "k"', "quotes"],
])("input: `%s` is refused", ([line, problem]) => expect(() => parsed(line)).toThrow(problem));

test.for([
  ["erase --prefix a: --prefix b:", { prefix: ["a:", "b:"] }],
  ["erase --data-dir d --data-dir d", { dataDir: "d" }],
  ["serve --maxclients 1 --maxclients 2", { maxclients: "2" }],
  ["erase certificate latest --data-dir ~/d --out ~/c", { dataDir: "/ada/d", out: "/ada/c" }],
  ["backup restore-keys --prefix ''", { prefix: [""] }],
  ["queues list --prefix ''", { prefix: "" }],
  ["backup get '' --db 2", { db: "2" }],
] as const)("input: `%s` is accepted", ([line, options]) => {
  expect(parsed(line)).toMatchObject(options);
});

test.for([
  ["erase", "STRONGROOM_DATADIR", "STRONGROOM_DATA_DIR"],
  ["erase status", "STRONGROM_DATA_DIR", "STRONGROOM_DATA_DIR"],
  ["keys rotate log", "strongroom_data_directory", "STRONGROOM_DATA_DIR"],
  ["forget", "STRONGROOM_CONFIG_FILE", "STRONGROOM_CONFIG"],
  ["backup cleanup", "STRONGROOM_BACKUP_KEP", "STRONGROOM_BACKUP_KEEP"],
  ["import dump.rdb", "STRONGROOM_TO_PASWORD", "STRONGROOM_TO_PASSWORD"],
])("input: `%s` refuses %s", ([line, name, wanted]) => {
  expect(() => parsed(line, { [name]: "x" })).toThrow(`did you mean ${wanted}?`);
});

test.for([
  ["erase", "STRONGROOM_MASTER_KEY"],
  ["erase", "STRONGROOM_DATA_KEY"],
  ["erase", "STRONGROOM_BACKUP_KEP"],
  ["erase --data-dir d", "STRONGROOM_DATA"],
  ["erase --url http://node --token-file t", "STRONGROOM_DATADIR"],
  ["verify", "STRONGROOM_KEY"],
  ["backup list", "STRONGROOM_BACKUP_KEY"],
  [`backup list --kek env:${ownKek}`, ownKek],
  ["keygen --out k", "STRONGROOM_DATADIR"],
])("input: `%s` ignores %s", ([line, name]) => {
  expect(() => parsed(line, { [name]: "x" })).not.toThrow();
});
