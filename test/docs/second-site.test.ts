// Goal: the drill of docs/operations/second-site.md shows what a failover with the same file would
// do, and leaves the backup, the running standby and the configuration as they were.
// The way back neither returns to the first site's old data, nor lets it serve an empty database.
// Method: runs the guide's commands with the guide's file, to which an outdated password is added.
import {
  existsSync,
  globSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { startProgram } from "../support/program.ts";
import { Client } from "../support/resp.ts";
import { root, Server, temporaryFolder } from "../support/server.ts";

const guide = readFileSync(join(root, "docs/operations/second-site.md"), "utf8");
const sectionOf = (number: number): string => guide.split(`\n## ${number}. `)[1].split("\n## ")[0];
const commandsOf = (number: number): string[] =>
  sectionOf(number).match(/(?<=^\$ strongroom ).*/gm) ?? [];

const folder = temporaryFolder();
const inFolder = (name: string): string => join(folder, name);
const run = (line: string) =>
  startProgram(line.split(" "), {
    folder,
    environment: { STRONGROOM_STATE_DIR: inFolder("state") },
  });

/** The drill's ports follow from the real ones, so this test has its own address instead. */
const host = `127.${1 + ((process.pid >> 8) % 254)}.${process.pid % 256}.251`;
const port = 10_500;
const healthPort = 10_501;

/** @returns the contents of each file by its name. */
function configure(kek: string): Record<string, string> {
  const ofGuide = sectionOf(2)
    .split("```\n")[1]
    .replace("/var/lib/strongroom/data", inFolder("data"))
    .replace("/keys/second-site.kek", kek)
    .replace("s3://example-backups/strongroom", inFolder("backup"))
    .replace("6383", `${healthPort}`);
  const own = [
    `bind ${host}`,
    `health-bind ${host}`,
    `port ${port}`,
    "requirepass leaked",
    "aclfile users.acl",
    "audit-log audit.jsonl",
    "rotate-after 90d",
    "etcd http://127.0.0.1:1",
    "founders 3",
  ];
  const files = {
    "second.conf": `${ofGuide}${own.join("\n")}\n`,
    "users.acl": "user leaver on >leaked ~* +@all\n",
  };
  for (const [name, text] of Object.entries(files))
    writeFileSync(inFolder(name), text, { mode: 0o600 });
  return files;
}

test("second site: the drill uses the real configuration, and changes nothing else", async () => {
  const flags = ["--backup", inFolder("backup"), "--erase-within", "30d"];
  const primary = new Server({ password: "leaked", flags });
  const files = configure(primary.kek);
  const original = await (await primary.start()).client();
  await original.call("CONFIG", "SET", "requirepass", "current");
  await original.call("SET", "card", "4111");
  const standby = run(commandsOf(2)[0]);
  await standby.untilPrinted("the standby is following");
  const timelines = () => globSync("*/*", { cwd: inFolder("backup") });
  const before = { names: readdirSync(folder), timelines: timelines() };

  const [follow, promote, serve, health] = commandsOf(4);
  const following = run(follow);
  await following.untilPrinted("the standby is following");
  expect((await run(serve).ended).output).toContain("holds no promoted standby");
  await following.stop("SIGINT");
  const { status, output } = await run(promote).ended;
  expect(status, output).toBe(0);
  const shown = sectionOf(4).split("…\n")[1];
  expect(output).toContain(shown.replace("rotate-after  none (default)", "rotate-after  90d"));
  expect(output).toContain("`strongroom serve --drill drill --config second.conf`");

  const node = run(serve);
  await node.untilPrinted(`redis-cli -h ${host} -p ${port + 1000}`);
  const client = await Client.open({ host, port: port + 1000 });
  for (const user of ["default", "leaver"])
    expect(String(await client.send("AUTH", user, "leaked"))).toContain("WRONGPASS");
  await client.call("AUTH", "current");
  expect(await client.call("GETDEL", "card")).toBe("4111");
  await client.call("ACL", "SAVE");
  await expect(client.call("CONFIG", "REWRITE")).rejects.toThrow("without a config file");
  expect((await run(health).ended).output).toMatch(/startup options.*requirepass/);
  await expect.poll(() => globSync("drill/backup/*/*", { cwd: folder })).toHaveLength(1);
  expect((await node.stop()).status).toBe(0);

  expect(timelines()).toEqual(before.timelines);
  expect(readdirSync(folder).sort()).toEqual([...before.names, "drill"].sort());
  expect(existsSync(inFolder("state"))).toBe(false);
  for (const [name, text] of Object.entries(files))
    expect(readFileSync(inFolder(name), "utf8")).toBe(text);
  expect((await fetch(`http://${host}:${healthPort}/readyz`)).status).toBe(200);
  expect(await original.call("GET", "card")).toBe("4111");
});

test("second site: the way back serves neither the old data nor an empty database", async () => {
  const [oldBackup, secondBackup, newBackup] = [1, 2, 3].map(() => temporaryFolder());
  const first = new Server({ stateDir: inFolder("first-state"), flags: ["--backup", oldBackup] });
  const second = new Server({ kek: first.kek, flags: ["--backup", secondBackup] });
  const atFirst = (line: string, backup: string) => {
    const text = `data-dir ${first.dataDir}\nkek ${first.spec}\nbackup ${backup}\n`;
    writeFileSync(inFolder("first.conf"), text, { mode: 0o600 });
    return run(`${line} --state-dir ${first.stateDir}`);
  };
  const write = async (server: Server, value: string): Promise<void> => {
    await (await (await server.start()).client()).call("SET", "site", value);
    await server.stop();
  };
  await write(first, "first");
  const from = `--backup ${oldBackup} --kek ${first.spec}`;
  expect((await run(`backup restore ${from} --data-dir ${second.dataDir}`).ended).status).toBe(0);
  await write(second, "second");

  renameSync(first.dataDir, `${first.dataDir}.old`);
  const [firstStep] = sectionOf(6).split("\n2. ");
  for (const line of firstStep.match(/(?<=`strongroom )[^`]+/g) ?? [])
    await atFirst(line, oldBackup).ended;
  first.flags = ["--backup", newBackup];
  await expect(first.start()).rejects.toThrow("DATA_DIR_EMPTIED");

  const [timeline] = readdirSync(join(secondBackup, "0"));
  const [follow] = sectionOf(6).match(/(?<=\$ strongroom ).*/) ?? [""];
  const following = follow.replace("ID", timeline);
  expect((await atFirst(following, oldBackup).exit()).output).toContain("BACKUP_TIMELINE_UNKNOWN");
  const standby = atFirst(following, secondBackup);
  await standby.untilPrinted("the standby is following");
  await standby.stop();
  const promotion = atFirst("backup restore --promote --config first.conf", secondBackup);
  expect((await promotion.ended).output).toContain(`promoted the standby of timeline ${timeline}`);
  expect(await (await (await first.start()).client()).call("GET", "site")).toBe("second");
  await first.stop();
});
